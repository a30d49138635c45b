#include "services/sites/database/dumps/scratch.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/limits/reserve.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

#define LOOK_MS 200
#define OF_ROOT SCRATCH_PREFIX "r"

/*
 * These take @name, and CREATE also the @hash of a password. The role is made first and dropped
 * last, so it leads to all that a dead process has left. One load needs two connections, because
 * the server may not have closed the last one yet.
 */
#define RUN(text) "EXECUTE IMMEDIATE REPLACE('" text "', '?', @name); "
#define ROLE	  "`" LOAD_ROLE "?`"
#define ON_IT(verb, rest)                 \
	"EXECUTE IMMEDIATE CONCAT('" verb \
	" ON `', REPLACE(@name, '_', '\\_'), '`.* ', REPLACE('" rest "', '?', @name)); "
// clang-format off
#define CREATE \
	RUN("CREATE ROLE " ROLE) \
	RUN("CREATE DATABASE `?`") \
	"EXECUTE IMMEDIATE CONCAT('CREATE USER `', @name, '` IDENTIFIED BY PASSWORD ', " \
	"QUOTE(@hash), ' WITH MAX_USER_CONNECTIONS 2 ACCOUNT LOCK'); " \
	ON_IT("GRANT ALL", "TO `?`") \
	ON_IT("REVOKE EVENT", "FROM `?`") \
	ON_IT("GRANT EVENT", "TO " ROLE) \
	RUN("GRANT " ROLE " TO `?`") \
	RUN("ALTER USER `?` ACCOUNT UNLOCK")
/* Inside a routine, a session has the name of the definer, which can be the role. */
#define LOCK_OUT \
	RUN("DROP USER IF EXISTS `?`") \
	RUN("KILL USER `?`") \
	"FOR p IN (SELECT ID FROM information_schema.PROCESSLIST WHERE BINARY USER IN " \
	"(@name, CONCAT('" LOAD_ROLE "', @name))) DO KILL p.ID; END FOR; "
#define DROP \
	LOCK_OUT "SET foreign_key_checks = 0, lock_wait_timeout = 60; " \
	RUN("DROP DATABASE IF EXISTS `?`") \
	RUN("DROP ROLE IF EXISTS " ROLE)
// clang-format on
/* 1094: the session has just ended. */
#define BLOCK(statements) \
	"BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; " statements "END//\n"
#define WITH_NAME(statements) BLOCK("SET @name = '%s'; " statements)
#define STAY_CONNECTED	      "SET wait_timeout = 31536000;\n"

struct scratch_name scratch_lent_name(const char *site, uint64_t borrower)
{
	struct scratch_name name;

	snprintf(name.text, sizeof(name.text), SCRATCH_PREFIX "%" PRIu64 "_%s", borrower, site);
	return name;
}

const char *scratch_site(const char *name, uint64_t *borrower)
{
	if (strncmp(name, SCRATCH_PREFIX, strlen(SCRATCH_PREFIX)) != 0)
		return NULL;
	name += strlen(SCRATCH_PREFIX);
	*borrower = strtoull(name, NULL, 10);
	name = strchr(name, '_');
	return name ? name + 1 : NULL;
}

int scratch_lend(const char *socket, const char *site, uint64_t borrower)
{
	return (int)client_execute(
		socket,
		WITH_NAME("SET @hash = (SELECT JSON_VALUE(Priv, '$.authentication_string') FROM "
			  "global_priv WHERE Host = '%%' AND User = '%s'); " CREATE
			  "KILL QUERY %" PRIu64 "; "),
		scratch_lent_name(site, borrower).text, site, borrower);
}

int scratch_drop(const char *socket, const char *name)
{
	return (int)client_execute(socket, WITH_NAME(DROP), name);
}

int scratch_sweep(const char *socket)
{
	return (int)client_execute(
		socket,
		BLOCK("FOR s IN (SELECT SUBSTR(User, LENGTH('" LOAD_ROLE "') + 1) AS name "
		      "FROM global_priv WHERE User RLIKE '^" LOAD_ROLE OF_ROOT "') DO "
		      "IF GET_LOCK(s.name, 0) THEN SET @name = s.name; " DROP "END IF; END FOR; "));
}

static bool has_room(const char *data)
{
	if (!data || !reserve_is_near(data))
		return true;
	log_warnx("the disk has no room to try the load in a scratch database");
	return false;
}

/* Another process, because one statement can fill the disk. */
static pid_t start_guard(const struct database *scratch, const char *data)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED);

	if (pid < 0)
		log_warn("watch the free space");
	if (pid != 0)
		return pid;
	while (has_room(data))
		poll(NULL, 0, LOOK_MS);
	_exit(client_execute(scratch->socket, WITH_NAME(LOCK_OUT), scratch->name) < 0);
}

static bool matches_checksums(const struct database *scratch, const struct load_file *file)
{
	const long differing =
		file->filter.checksums ? dump_compare(scratch, file->filter.checksums) : 0;

	if (differing > 0 && !file->may_differ)
		log_warnx("the loaded copy differs in %ld of its columns; a restore or a load "
			  "accepts that with --force",
			  differing);
	return differing == 0 || file->may_differ;
}

static size_t load_all(const struct database *scratch, struct load_file *const file[], size_t count)
{
	size_t loaded = 0;

	while (loaded < count &&
	       load_file_run(file[loaded], scratch, LOAD_HAS_ROLE | LOAD_QUIET) == 0 &&
	       matches_checksums(scratch, file[loaded]))
		loaded++;
	return loaded;
}

static size_t try_as_root(const struct database *site, const char *data,
			  struct load_file *const file[], size_t count)
{
	char tag[DATABASE_PASSWORD_BYTES], password[DATABASE_PASSWORD_BYTES], line[8];
	struct scratch_name name;
	const struct database scratch = {
		.name = name.text, .password = password, .socket = site->socket};
	struct client holder;
	size_t loaded = 0;

	accounts_random_password(tag);
	accounts_random_password(password);
	snprintf(name.text, sizeof(name.text), OF_ROOT "%.16s_%s", tag, database_user(site));
	scratch_sweep(site->socket);
	if (!has_room(data) || client_open(&holder, site->socket) < 0)
		return 0;
	fprintf(holder.to,
		STAY_CONNECTED
		"DELIMITER //\n" WITH_NAME("DO GET_LOCK(@name, 0); SET @hash = "
					   "PASSWORD('%s'); " CREATE) "SELECT ''//\n",
		name.text, password);
	const bool made = client_answer(&holder, line, sizeof(line), -1, -1) > 0;
	const pid_t guard = made ? start_guard(&scratch, data) : -1;
	if (guard > 0) {
		loaded = load_all(&scratch, file, count);
		kill(guard, SIGKILL);
		subprocess_wait(guard);
	}
	scratch_drop(site->socket, name.text);
	client_close(&holder);
	return loaded;
}

/* The server drops it too, but the next request might not wait long enough for that. */
static void give_back(const struct database *scratch)
{
	struct client client;

	if (client_open_for(&client, scratch) < 0)
		return;
	fprintf(client.to, "DROP DATABASE IF EXISTS `%s`;\n", scratch->name);
	client_close(&client);
}

static size_t try_as_owner(const struct database *site, struct load_file *const file[],
			   size_t count)
{
	struct client holder;
	char line[32] = "";
	size_t loaded = 0;

	if (client_open_for(&holder, site) < 0)
		return 0;
	fputs(STAY_CONNECTED "SET @end = UNIX_TIMESTAMP() + " SCRATCH_WAIT_S ";\n" SCRATCH_REQUEST
			     ";\nSELECT IF(UNIX_TIMESTAMP() < @end, CONNECTION_ID(), 0);\n",
	      holder.to);
	client_answer(&holder, line, sizeof(line), -1, -1);
	const uint64_t borrower = strtoull(line, NULL, 10);
	const struct scratch_name name = scratch_lent_name(database_user(site), borrower);
	const struct database scratch = {
		.name = name.text, .password = site->password, .host = site->host};
	if (borrower)
		loaded = load_all(&scratch, file, count);
	fputs("SELECT '';\n", holder.to);
	if (client_answer(&holder, line, sizeof(line), -1, -1) <= 0)
		log_warnx("the server has ended the trial: it may need more than the site's "
			  "database-size, or the disk is low");
	else if (borrower)
		give_back(&scratch);
	else
		log_warnx("found no scratch database after " SCRATCH_WAIT_S
			  " s: another load of the site runs");
	client_close(&holder);
	return loaded;
}

size_t scratch_try(const struct database *site, const char *data, struct load_file *const file[],
		   size_t count)
{
	return site->host ? try_as_owner(site, file, count) : try_as_root(site, data, file, count);
}
