/*
 * A site's extra databases and users, which keep the names that they had on another host.
 *
 * 1. A database belongs to the site whose main account has a grant on it. So it stays that site's
 *    until `site purge`, whatever the cluster file says. No other site gets a grant on it.
 * 2. With `database-names = private`, the server's name of a database is NAME$HASH.
 * 3. The server's name of a user is MAIN:NAME:SECRET. The secret is derived from the main password.
 *    So an old password is useless to other sites, and to a clone.
 * 4. The site's relay translates these names (translate.h).
 * 5. Dumps and loads use the main account. Limits and restores treat all accounts alike.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_EXTRA_H
#define SUPERVISOR_SERVICES_DATABASE_EXTRA_H

#include "services/sites/database/client.h"
#include "src/site/site.h"

#define EXTRA_NAME_MAX	    50 /* mysql.db has 64 characters for rule 2, with each `_` escaped */
#define EXTRA_SECRET_LENGTH 24
#define EXTRA_OF_SITE_MAX   64
#define EXTRA_OF_ALL_MAX    3000

/* SQL: the main account of a row's user, and the database of a row of mysql.db. */
#define EXTRA_OWNER    "SUBSTRING_INDEX(User, ':', 1)"
#define EXTRA_DATABASE "REPLACE(Db, '\\\\', '')"
/* For printf(3): all databases of a main account. */
#define EXTRA_AND_MAIN "SELECT " EXTRA_DATABASE " AS name FROM mysql.db WHERE User = '%s'"

struct extra_name {
	char text[129];
};

struct extra_list {
	struct extra_database {
		char name[65], in_server[65];
		bool exists; /* a site can drop it */
	} all[2 * EXTRA_OF_SITE_MAX];
	size_t count;
};

/* Rules 2 and 3. */
struct extra_name extra_database_name(const char *site, const char *name, bool is_private);
struct extra_name extra_user_name(const char *main_user, const char *main_password,
				  const char *name);

/* Those of the database's user, by rule 1. -1 with a message printed. */
int extra_ask(struct extra_list *list, const struct database *own);
/* NULL: none has that name. */
const struct extra_database *extra_find(const struct extra_list *list, const char *name);
/* Changes a site's main database into its extra one of that name. -1 with a message printed. */
int extra_select(struct database *database, const char *name);
/* Waits some minutes until the site has all that its section names. */
void extra_await(const struct cluster_share *site, const struct database *own);

/* The service database-extra@. */
[[noreturn]] void extra_create_all(const char *socket);

#endif
