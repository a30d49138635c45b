/*
 * The name of a site's database and of its user: the portable name (credentials.h), or the
 * name of the site where an earlier release created them.
 *
 * The server's accounts decide which. The data node that runs the server writes the name into the
 * site's share, and each php node reads it there. The site can change that file, so a reader only
 * accepts the site's own two names, and programs that run as root ask the server.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_NAME_H
#define SUPERVISOR_SERVICES_DATABASE_NAME_H

#include <sys/types.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/client.h"
#include "services/sites/database/name_set.h"

#define NAME_FILE  "name" /* beside the dumps */
#define NAME_DRAFT "name.new"

/* A query for name_set_ask(). */
#define NAME_USERS "SELECT User FROM mysql.global_priv WHERE Host = '%' AND User <> ''"

#define NAME_TAKEN    "a removed site has a database of its name: purge that site"
#define NAME_IS_TAKEN (-2)

struct server_names {
	struct name_set users, databases;
	struct name_set extra; /* no site may take one of these as its main database (extra.h) */
};

/* Returns as client_answer(). Free them in any case. */
int server_names_ask(struct server_names *names, struct client *client, int stop);
void server_names_free(struct server_names *names);

/* A site without an account gets the portable name if `portable`. */
void name_choose(const char *site, bool portable, const struct server_names *names,
		 char name[DATABASE_NAME_BYTES]);
/* Asks the server. -1 or NAME_IS_TAKEN with a message printed. */
int name_of_database(const char *socket, const char *site, char name[DATABASE_NAME_BYTES]);

/* Writes it into the share, unless it is there. `data`: the directory of the shares. -1 with errno.
 */
int name_publish(const char *data, const char *site, const char *name);
/* What was published, on a data node or a php node. False: nothing, and `name` is unchanged. */
bool name_published(const char *site, char name[DATABASE_NAME_BYTES]);

/*
 * The service database-name@SITE. Reads the name in `share` as `user`, and writes DB_NAME and
 * DB_USER into the environment file of the site's pages. If a portable name is published later, it
 * returns 0: its restart restarts the pages. -1 with a message printed.
 */
int name_follow(const char *share, const char *site, uid_t user);

#endif
