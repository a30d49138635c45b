#include "services/operation/backup/site_database.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "services/operation/backup/task.h"
#include "services/sites/database/accounts.h"
#include "services/sites/database/copy.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/name.h"
#include "services/sites/database/scratch.h"
#include "services/sites/database/seize.h"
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
	const struct database database = {.name = name, .socket = CLIENT_SOCKET};
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	const bool good = fd >= 0 && name_of_database(CLIENT_SOCKET, site, name) == 0 &&
			  copy_write(&database, fd) == 0;

	if (fd < 0)
		log_warn("create %s", path);
	else
		close(fd);
	if (!good)
		unlink(path);
	return good;
}

static struct database database_of(const char *site, const char *password)
{
	return (struct database){
		.name = site_database_name(site), .password = password, .socket = CLIENT_SOCKET};
}

static bool open_dump(struct load_file *file, const struct database *database, const char *path)
{
	struct database_facts facts;

	if (facts_ask(&facts, database) < 0)
		exit(1);
	const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		log_warn("read %s", path);
	return load_file_open(file, fd, database->name, &facts) == 0;
}

static bool prove(const char *site, const char *path, const char *guarded)
{
	const struct database database = database_of(site, NULL);
	struct load_file file;
	const bool good = open_dump(&file, &database, path) &&
			  scratch_try(&database, guarded, (struct load_file *[]){&file}, 1) == 1;

	load_file_close(&file);
	return good;
}

bool site_database_prove(const char *site, const char *path)
{
	return prove(site, path, DATA);
}

bool site_database_prove_forced(const char *site, const char *path)
{
	return prove(site, path, NULL);
}

static struct database seize(const char *site)
{
	char password[DATABASE_PASSWORD_BYTES];

	accounts_random_password(password);
	const struct database database = database_of(site, task_text("%s", password));
	if (seize_database(&database) < 0)
		fatalx("cannot end the sessions of the database %s", database.name);
	return database;
}

void site_database_seize(const char *site, bool force)
{
	const struct database database = seize(site);

	if (seize_prepared(&database, force) < 0)
		exit(1);
}

void site_database_release(const char *site)
{
	const struct database database = database_of(site, site_database_password(site));

	if (seize_end(&database) < 0)
		fatalx("cannot set the password of the database %s", database.name);
}

bool site_database_replace(const char *site, const char *path)
{
	const struct database database = seize(site);
	struct load_file file;

	if (!open_dump(&file, &database, path) ||
	    client_execute(CLIENT_SOCKET,
			   "SET foreign_key_checks = 0//\nCREATE OR REPLACE DATABASE `%s`//\n",
			   database.name) < 0 ||
	    load_file_run(&file, &database, LOAD_SUSPENDED | LOAD_SEIZED | LOAD_QUIET) < 0)
		fatalx("cannot load the database of %s", site);
	load_file_close(&file);
	return !file.incomplete;
}

/* Without a definer, ALTER EVENT would make root the definer. */
void site_database_disable_events(const char *site)
{
	const char *name = site_database_name(site);

	if (client_execute(
		    CLIENT_SOCKET,
		    "FOR e IN (SELECT name FROM mysql.event WHERE db = '%s') DO EXECUTE IMMEDIATE "
		    "CONCAT('ALTER DEFINER = `%s` EVENT `%s`.`', REPLACE(e.name, '`', '``'), "
		    "'` DISABLE'); END FOR//\n",
		    name, name, name) < 0)
		fatalx("cannot disable the events of %s", site);
}

void site_database_drop(const char *site)
{
	const char *name = site_database_name(site);

	if (client_execute(CLIENT_SOCKET,
			   "KILL USER '%s'//\nDROP DATABASE IF EXISTS `%s`//\n"
			   "DROP ROLE IF EXISTS `" LOAD_ROLE
			   "%s`//\nDROP USER IF EXISTS '%s'@'%%'//\n",
			   name, name, name, name) < 0)
		fatalx("cannot drop the database %s", name);
	scratch_sweep(CLIENT_SOCKET);
	copy_remove(DATA "/" COPY_FOLDER, site, COPY_LATEST);
}
