#include "services/backup/site_database.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "services/backup/task.h"
#include "services/database/feature.h"
#include "services/database/load.h"
#include "services/database/name.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

const char *site_database_name(const char *site)
{
	char name[DATABASE_NAME_BYTES];

	if (name_of_database(CLIENT_SOCKET, site, name) < 0)
		exit(1);
	return task_text("%s", name);
}

const char *site_database_password(const char *site)
{
	char password[DATABASE_PASSWORD_BYTES];
	struct node_identity identity;

	worker_load_identity(&identity);
	database_password(database_secrets(&identity.secrets)->key, site, password);
	return task_text("%s", password);
}

bool site_database_save(const char *site, const char *path)
{
	char name[DATABASE_NAME_BYTES];
	const struct load_request request = {
		.socket = CLIENT_SOCKET, .site = site, .database = name};
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	const bool good = fd >= 0 && name_of_database(CLIENT_SOCKET, site, name) == 0 &&
			  load_write_copy(&request, fd) == 0;

	if (fd < 0)
		log_warn("create %s", path);
	else
		close(fd);
	if (!good)
		unlink(path);
	return good;
}

static void load(const char *site, const char *path, bool only_check)
{
	const struct load_request request = {.socket = CLIENT_SOCKET,
					     .site = site,
					     .database = site_database_name(site),
					     .password = site_database_password(site),
					     .file = path,
					     .without_copy = true,
					     .only_check = only_check};

	if (load_database(&request) < 0)
		exit(1);
}

void site_database_check(const char *site, const char *path)
{
	load(site, path, true);
}

void site_database_load(const char *site, const char *path)
{
	load(site, path, false);
}

/* As the site's user: whoever alters an event becomes its definer. */
void site_database_disable_events(const char *site)
{
	const char *path = "events.sql";

	task_write(path,
		   "DELIMITER ;;\nBEGIN NOT ATOMIC FOR e IN (SELECT EVENT_NAME AS name FROM "
		   "information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE())\n"
		   "DO EXECUTE IMMEDIATE CONCAT('ALTER EVENT `', REPLACE(e.name, '`', '``'), '` "
		   "DISABLE');\nEND FOR; END;;\n",
		   0600);
	load(site, path, false);
	unlink(path);
}

void site_database_drop(const char *site)
{
	const char *name = site_database_name(site);
	struct client client;
	char line[8];

	if (client_open(&client, CLIENT_SOCKET) < 0)
		exit(1);
	fprintf(client.to,
		"DROP DATABASE IF EXISTS `%s`;\nDROP USER IF EXISTS '%s'@'%%';\nSELECT 1;\n", name,
		name);
	if (client_answer(&client, line, sizeof(line), -1, -1) <= 0)
		fatalx("cannot drop the database %s", name);
	client_close(&client);
}
