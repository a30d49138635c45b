#include "services/database/scratch.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "services/database/accounts.h"
#include "services/database/reserve.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

#define LOOK_MS 200

/* The database is made first and dropped last, so it leads to all that a dead process has left. */
#define CREATE                                                                       \
	"SET wait_timeout = 31536000;\nDO GET_LOCK('%s', 0);\nCREATE DATABASE %s;\n" \
	"CREATE USER %s IDENTIFIED BY '%s';\n"                                       \
	"GRANT ALL ON %s TO %s;\nREVOKE EVENT ON %s FROM %s;\nSELECT '';\n"
#define LOCK_OUT                                                    \
	"EXECUTE IMMEDIATE CONCAT('DROP USER IF EXISTS ', @name); " \
	"EXECUTE IMMEDIATE CONCAT('KILL USER ', @name); "
#define DROP                                                                              \
	LOCK_OUT "SET foreign_key_checks = 0, lock_wait_timeout = 60; "                   \
		 "EXECUTE IMMEDIATE CONCAT('DROP ROLE IF EXISTS " LOAD_ROLE "', @name); " \
		 "EXECUTE IMMEDIATE CONCAT('DROP DATABASE IF EXISTS ', @name); "
#define WITH_NAME(statements) "BEGIN NOT ATOMIC SET @name = '%s'; " statements "END//\n"

int scratch_sweep(const char *socket)
{
	return (int)client_execute(
		socket,
		"FOR s IN (SELECT SCHEMA_NAME AS name FROM information_schema.SCHEMATA WHERE "
		"SCHEMA_NAME RLIKE '^" SCRATCH_PREFIX "[0-9a-f]+$') DO "
		"IF GET_LOCK(s.name, 0) THEN SET @name = s.name; " DROP "END IF; END FOR//\n");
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

static size_t load_all(const struct database *scratch, const char *data,
		       struct load_file *const file[], size_t count)
{
	const pid_t guard = start_guard(scratch, data);
	size_t loaded = 0;

	if (guard < 0)
		return 0;
	while (loaded < count &&
	       load_file_run(file[loaded], scratch, LOAD_SUSPENDED | LOAD_QUIET) == 0)
		loaded++;
	kill(guard, SIGKILL);
	subprocess_wait(guard);
	return loaded;
}

size_t scratch_try(const char *socket, const char *data, struct load_file *const file[],
		   size_t count)
{
	char name[sizeof(SCRATCH_PREFIX) + DATABASE_PASSWORD_BYTES] = SCRATCH_PREFIX;
	char password[DATABASE_PASSWORD_BYTES], line[8];
	const struct database scratch = {.name = name, .password = password, .socket = socket};
	struct client holder;
	size_t loaded = 0;

	accounts_random_password(name + sizeof(SCRATCH_PREFIX) - 1);
	accounts_random_password(password);
	scratch_sweep(socket);
	if (!has_room(data) || client_open(&holder, socket) < 0)
		return 0;
	const struct account_scope scope = accounts_scope(name);
	fprintf(holder.to, CREATE, name, name, name, password, scope.text, name, scope.text, name);
	if (client_answer(&holder, line, sizeof(line), -1, -1) > 0)
		loaded = load_all(&scratch, data, file, count);
	client_execute(socket, WITH_NAME(DROP), name);
	client_close(&holder);
	return loaded;
}
