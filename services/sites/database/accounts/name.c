#include "services/sites/database/accounts/name.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/dumps/dump.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/site/served.h"
#include "src/site/site_mode.h"
#include "src/worker/worker.h"

#define SHARES	     "/data"
#define ENVIRONMENTS "/run/database-names"
#define EXTRA_NAMES                                                                \
	"SELECT " EXTRA_DATABASE " FROM mysql.db WHERE Host = '%' AND User <> '' " \
	"EXCEPT " NAME_USERS

int server_names_ask(struct server_names *names, struct client *client, int stop)
{
	*names = (struct server_names){0};
	int answered = name_set_ask(&names->users, client, NAME_USERS, stop);
	if (answered > 0)
		answered = name_set_ask(&names->extra, client, EXTRA_NAMES, stop);
	return answered > 0 ? name_set_ask(&names->databases, client, "SHOW DATABASES", stop)
			    : answered;
}

void server_names_free(struct server_names *names)
{
	name_set_free(&names->users);
	name_set_free(&names->databases);
	name_set_free(&names->extra);
}

void name_choose(const char *site, bool portable, const struct server_names *names,
		 char name[DATABASE_NAME_BYTES])
{
	database_portable_name(site, name);
	/* Both exist after an earlier release has run the server for a site with a portable name. */
	if (!database_may_have_site_name(site) || name_set_has(&names->users, name))
		return;
	if (!portable || name_set_has(&names->users, site) || name_set_has(&names->databases, site))
		snprintf(name, DATABASE_NAME_BYTES, "%s", site);
}

int name_of_database(const char *socket, const char *site, char name[DATABASE_NAME_BYTES])
{
	struct server_names names;
	struct client client;

	if (client_open(&client, socket) < 0)
		return -1;
	const int answered = server_names_ask(&names, &client, -1);
	name_choose(site, true, &names, name);
	const bool taken = name_set_has(&names.extra, name);
	server_names_free(&names);
	client_close(&client);
	if (taken) {
		log_warnx("%s: " NAME_TAKEN, site);
		return NAME_IS_TAKEN;
	}
	if (answered <= 0)
		log_warnx("%s: the server did not tell the name of its database", site);
	return answered > 0 ? 0 : -1;
}

/* False unless `text` is one of the site's two names. */
static bool accept_name(const char *site, const char *text, char name[DATABASE_NAME_BYTES])
{
	char portable[DATABASE_NAME_BYTES];

	database_portable_name(site, portable);
	if (strcmp(text, portable) != 0 &&
	    (strcmp(text, site) != 0 || !database_may_have_site_name(site)))
		return false;
	snprintf(name, DATABASE_NAME_BYTES, "%.*s", DATABASE_NAME_BYTES - 1, text);
	return true;
}

static bool read_share(const char *share, const char *site, char name[DATABASE_NAME_BYTES])
{
	char text[DATABASE_NAME_BYTES + 1] = "";
	const int top = served_open(AT_FDCWD, share, O_DIRECTORY);

	if (top < 0)
		return false;
	const int folder = served_open(top, DUMP_FOLDER, O_DIRECTORY);
	close(top);
	if (folder < 0)
		return false;
	served_read(folder, NAME_FILE, text, sizeof(text) - 1);
	close(folder);
	text[strcspn(text, "\n")] = '\0';
	return accept_name(site, text, name);
}

static bool read_environment(const char *site, char name[DATABASE_NAME_BYTES])
{
	char text[2 * DATABASE_VARIABLE_BYTES], found[DATABASE_NAME_BYTES];

	small_file_readf(text, sizeof(text), ENVIRONMENTS "/%s", site);
	return sscanf(text, "DB_NAME=%32s", found) == 1 && accept_name(site, found, name);
}

/* Follows no link, and leaves either the old file or the whole new one. -1 with errno. */
static int replace_text(int folder, const char *draft, const char *file, const char *text)
{
	const struct replace_options options = {
		.draft = draft, .mode = 0644, .ignore_umask = true, .sync = true};

	return replace_file(folder, file, text, strlen(text), &options);
}

int name_publish(const char *data, const char *site, const char *name)
{
	char share[PATH_MAX], found[DATABASE_NAME_BYTES];
	struct stat owner;

	snprintf(share, sizeof(share), "%s/%s", data, site);
	if (read_share(share, site, found) && strcmp(found, name) == 0)
		return 0;
	const int top = served_open(AT_FDCWD, share, O_DIRECTORY);
	if (top < 0)
		return -1;
	if (mkdirat(top, DUMP_FOLDER, 0700) == 0 && fstat(top, &owner) == 0 &&
	    fchownat(top, DUMP_FOLDER, owner.st_uid, owner.st_uid, AT_SYMLINK_NOFOLLOW) < 0)
		log_warn("give %s/" DUMP_FOLDER " to the site", share);
	const int folder = served_open(top, DUMP_FOLDER, O_DIRECTORY);
	close(top);
	if (folder < 0)
		return -1;
	char line[DATABASE_NAME_BYTES + 1];
	snprintf(line, sizeof(line), "%s\n", name);
	const int result = replace_text(folder, NAME_DRAFT, NAME_FILE, line);
	close(folder);
	return result;
}

bool name_published(const char *site, char name[DATABASE_NAME_BYTES])
{
	char share[PATH_MAX];

	snprintf(share, sizeof(share), SHARES "/%s", site);
	return read_share(share, site, name) || read_environment(site, name);
}

/* The file server gives uid 0 no rights in a share. */
static bool read_share_as(uid_t user, const char *share, const char *site,
			  char name[DATABASE_NAME_BYTES])
{
	setfsuid(user);
	const bool found = read_share(share, site, name);
	setfsuid(geteuid());
	return found;
}

static int write_environment(const char *site, const char *name)
{
	char draft[NAME_MAX], text[2 * DATABASE_VARIABLE_BYTES];
	const int folder = open(ENVIRONMENTS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	snprintf(draft, sizeof(draft), ".%s", site);
	snprintf(text, sizeof(text), "DB_NAME=%s\nDB_USER=%s\n", name, name);
	const int result = folder < 0 ? -1 : replace_text(folder, draft, site, text);
	if (result < 0)
		log_warn("write " ENVIRONMENTS "/%s", site);
	if (folder >= 0)
		close(folder);
	return result;
}

int name_follow(const char *share, const char *site, uid_t user)
{
	char name[DATABASE_NAME_BYTES];

	/* Else the site's first command would do it, and be ended by the restart below. */
	setfsuid(user);
	site_mode_restore(share);
	setfsuid(geteuid());
	/* A site that deletes the file keeps its name, and cannot restart its pages again by that. */
	const bool known = read_share_as(user, share, site, name) || read_environment(site, name);
	if (!known) {
		worker_status("not published yet: using the name of the site");
		worker_ready();
		while (!read_share_as(user, share, site, name))
			sleep(1);
	}
	if (write_environment(site, name) < 0)
		return -1;
	if (!known && strcmp(name, site) != 0) {
		log_info("%s: its database is %s: restarting its pages", site, name);
		return 0;
	}
	worker_status("database %s", name);
	worker_ready();
	for (;;)
		pause();
}
