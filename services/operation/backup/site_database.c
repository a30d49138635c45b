#include "services/operation/backup/site_database.h"

#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/backup/task.h"
#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/accounts/seize.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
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

static char *extra_path(const char *path, const char *name)
{
	return task_text("%s" EXTRA_DUMPS "/%s", path, name);
}

char **site_database_extra_dumps(const char *path)
{
	static char *none[] = {NULL};
	glob_t found;

	if (!task_exists(extra_path(path, "")))
		return none;
	const int result = glob(extra_path(path, "*"), GLOB_ERR, NULL, &found);
	if (result == GLOB_NOMATCH)
		return none;
	if (result != 0)
		fatal("read %s", extra_path(path, ""));
	for (char **name = found.gl_pathv; *name; name++)
		*name = strrchr(*name, '/') + 1;
	return found.gl_pathv;
}

static struct database with_name(struct database own, const char *name)
{
	own.user = own.name;
	own.name = name;
	return own;
}

typedef int copy_writer(const struct database *database, int fd);

static bool save(struct database database, const char *path, copy_writer *writer)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (fd < 0)
		log_warn("create %s", path);
	return fd >= 0 && fd_close(fd, writer(&database, fd)) == 0;
}

static bool save_all(const char *site, const char *path, copy_writer *writer)
{
	char name[DATABASE_NAME_BYTES];
	const struct database own = {.name = name, .socket = CLIENT_SOCKET};
	const char *folder = task_text("%s" EXTRA_DUMPS, path);
	struct extra_list list;
	bool good = name_of_database(CLIENT_SOCKET, site, name) == 0 && extra_ask(&list, &own) == 0;

	task_remove(folder);
	for (size_t i = 0; good && i < list.count; i++) {
		if (!list.all[i].exists) {
			log_warnx("%s has dropped its database %s: it is not saved", site,
				  list.all[i].name);
			continue;
		}
		task_make(folder, 0700, 0);
		good = save(with_name(own, list.all[i].in_server),
			    extra_path(path, list.all[i].name), writer);
	}
	if (good && save(own, path, writer))
		return true;
	task_remove(path);
	task_remove(folder);
	return false;
}

bool site_database_save(const char *site, const char *path)
{
	return save_all(site, path, copy_write);
}

bool site_database_save_readable(const char *site, const char *path)
{
	return save_all(site, path, copy_write_readable);
}

static const struct extra_list *extra_of(const struct database *own)
{
	static struct extra_list list;

	if (extra_ask(&list, own) < 0)
		exit(1);
	return &list;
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

const char *site_database_lacking(const char *site, const char *path)
{
	char **name = site_database_extra_dumps(path);

	if (!*name)
		return NULL;
	const struct database own = database_of(site, NULL);
	for (const struct extra_list *list = extra_of(&own); *name && extra_find(list, *name);)
		name++;
	return *name;
}

static bool prove_one(struct database database, const char *path, const char *guarded)
{
	struct load_file file;
	bool good = open_dump(&file, &database, path);

	file.may_differ = !guarded;
	good = good && scratch_try(&database, guarded, (struct load_file *[]){&file}, 1) == 1;
	load_file_close(&file);
	return good;
}

static bool prove(const char *site, const char *path, const char *guarded)
{
	const struct database own = database_of(site, NULL);

	for (char **name = site_database_extra_dumps(path); *name; name++)
		if (!prove_one(with_name(own, *name), extra_path(path, *name), guarded))
			return false;
	return prove_one(own, path, guarded);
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
	const struct database own = seize(site);
	const struct extra_list *list = extra_of(&own);

	if (seize_prepared(&own, force) < 0)
		exit(1);
	for (size_t i = 0; i < list->count; i++) {
		const struct database extra = with_name(own, list->all[i].in_server);
		if (seize_database(&extra) < 0 || seize_prepared(&extra, force) < 0)
			exit(1);
	}
}

void site_database_release(const char *site)
{
	const struct database database = database_of(site, site_database_password(site));

	if (seize_end(&database) < 0)
		fatalx("cannot set the password of the database %s", database.name);
}

static bool replace(const char *site, struct database database, const char *path)
{
	struct load_file file;

	if (!open_dump(&file, &database, path) || seize_empty(&database) < 0 ||
	    load_file_run(&file, &database, LOAD_SUSPENDED | LOAD_SEIZED | LOAD_QUIET) < 0)
		fatalx("cannot load the database of %s", site);
	load_file_close(&file);
	return !file.incomplete;
}

bool site_database_replace(const char *site, const char *path)
{
	const struct database own = seize(site);
	const struct extra_list *list = extra_of(&own);
	bool whole = replace(site, own, path);

	for (const struct extra_database *one = list->all; one < list->all + list->count; one++)
		if (task_exists(extra_path(path, one->name)))
			whole &= replace(site, with_name(own, one->in_server),
					 extra_path(path, one->name));
		else
			log_warnx("warning: there is no dump of the database %s, which stays as it "
				  "is",
				  one->name);
	return whole;
}

/* Without a definer, ALTER EVENT would make root the definer. */
void site_database_disable_events(const char *site)
{
	const char *name = site_database_name(site);

	if (client_execute(CLIENT_SOCKET,
			   "FOR e IN (SELECT db, name FROM mysql.event WHERE db IN (" EXTRA_AND_MAIN
			   ")) DO "
			   "EXECUTE IMMEDIATE CONCAT('ALTER DEFINER = `%s` EVENT `', e.db, '`.`', "
			   "REPLACE(e.name, '`', '``'), '` DISABLE'); END FOR//\n",
			   name, name) < 0)
		fatalx("cannot disable the events of %s", site);
}

/* The main account goes last, because it leads to all the rest. */
void site_database_drop(const char *site)
{
	char name[DATABASE_NAME_BYTES];
	const int named = name_of_database(CLIENT_SOCKET, site, name);

	if (named == NAME_IS_TAKEN)
		return;
	if (named < 0 ||
	    client_execute(
		    CLIENT_SOCKET,
		    "FOR u IN (SELECT User FROM global_priv WHERE LOCATE('%s:', User) = 1) DO "
		    "EXECUTE IMMEDIATE CONCAT('DROP USER `', u.User, '`'); "
		    "EXECUTE IMMEDIATE CONCAT('KILL USER `', u.User, '`'); END FOR//\n"
		    "KILL USER '%s'//\nSET foreign_key_checks = 0//\n"
		    "FOR d IN (" EXTRA_AND_MAIN " UNION SELECT '%s') DO "
		    "EXECUTE IMMEDIATE CONCAT('DROP DATABASE IF EXISTS `', d.name, '`'); END "
		    "FOR//\n"
		    "DROP ROLE IF EXISTS `" LOAD_ROLE "%s`//\nDROP USER IF EXISTS '%s'@'%%'//\n",
		    name, name, name, name, name, name) < 0)
		fatalx("cannot drop the databases of %s", site);
	scratch_sweep(CLIENT_SOCKET);
	copy_remove(DATA "/" COPY_FOLDER, site, COPY_LATEST);
	copy_remove(DATA "/" COPY_FOLDER, task_text("*" COPY_OF_SITE "%s", site), COPY_LATEST);
}
