#include "services/sites/database/dump.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/dump_floats.h"
#include "src/base/log.h"
#include "src/base/loop.h"

#define STALL_MS	 (5 * 60 * 1000)
#define LOOK_MS		 50
#define BROKEN_VIEWS_MAX 5000 /* as many options always fit a command line */
#define OPTION_BYTES	 300
#define OPTIONS_MAX	 16

/* The server lists no columns for a view whose table, column or function is gone. */
#define BROKEN_VIEWS                                                                               \
	"SELECT HEX(TABLE_NAME) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '%s' AND "     \
	"TABLE_TYPE = 'VIEW' EXCEPT SELECT HEX(TABLE_NAME) FROM information_schema.COLUMNS WHERE " \
	"TABLE_SCHEMA = '%s' LIMIT %d;\nSELECT '';\n"

/* Two lines for each table: its name, and a checksum that is NULL if a row cannot be read. */
#define CHECKSUMS                                                                         \
	"SET NAMES utf8mb4;\nUSE `%s`;\nDELIMITER //\n"                                   \
	"BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; "          \
	"FOR t IN (SELECT TABLE_NAME AS name FROM information_schema.TABLES WHERE "       \
	"TABLE_SCHEMA = DATABASE() AND TABLE_TYPE <> 'VIEW') DO SELECT HEX(t.name); "     \
	"EXECUTE IMMEDIATE CONCAT('CHECKSUM TABLE `', REPLACE(t.name, '`', '``'), '`'); " \
	"END FOR; END//\nDELIMITER ;\nSELECT '';\n"

/*
 * mariadb-dump fails on a history by transaction numbers. Before MariaDB 11.5 a present row ends in
 * 2038, so a later server would load it as history.
 */
#define HISTORY                                                                                  \
	"SELECT CASE WHEN COUNT(*) = 0 THEN 'none' WHEN VERSION() LIKE '10.%%' OR EXISTS ("      \
	"SELECT 1 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = '%s' AND "                \
	"GENERATION_EXPRESSION = 'ROW START' AND DATA_TYPE = 'bigint') THEN 'omit' ELSE 'dump' " \
	"END FROM information_schema.TABLES WHERE TABLE_SCHEMA = '%s' AND "                      \
	"TABLE_TYPE = 'SYSTEM VERSIONED';\n"

struct dump_plan {
	char history[8];			     /* the response to HISTORY */
	char option[BROKEN_VIEWS_MAX][OPTION_BYTES]; /* --ignore-table=DATABASE.NAME */
	size_t count, tables; /* the first ones are damaged tables, the others views */
	bool has_floats;
	pid_t relay; /* dump_floats.h */
};

static void leave_out(struct dump_plan *plan, const char *database, const char *hex)
{
	char name[200] = "";

	sodium_hex2bin((unsigned char *)name, sizeof(name) - 1, hex, strlen(hex), NULL, NULL, NULL);
	snprintf(plan->option[plan->count++], OPTION_BYTES, "--ignore-table=%s.%s", database, name);
}

/* Returns as client_answer(), and -1 if all tables can be read. */
static int find_damaged(struct client *client, const char *database, struct dump_plan *plan)
{
	char name[2 * OPTION_BYTES];
	char sum[2 * OPTION_BYTES];
	int answered = 0;

	fprintf(client->to, CHECKSUMS, database);
	while ((answered = client_answer(client, name, sizeof(name), -1, STALL_MS)) > 0 && *name &&
	       (answered = client_answer(client, sum, sizeof(sum), -1, STALL_MS)) > 0)
		if (fnmatch("*\tNULL", sum, 0) == 0 && plan->count < BROKEN_VIEWS_MAX)
			leave_out(plan, database, name);
	plan->tables = plan->count;
	return answered > 0 && plan->count == 0 ? -1 : answered;
}

static int make_plan(const struct database *database, struct dump_plan *plan)
{
	struct client client;
	char line[2 * OPTION_BYTES];

	if (client_open_for(&client, database) < 0)
		return -1;
	plan->count = plan->tables = 0;
	int answered = database->damaged ? find_damaged(&client, database->name, plan) : 1;
	fprintf(client.to, BROKEN_VIEWS, database->name, database->name, BROKEN_VIEWS_MAX);
	fprintf(client.to, HISTORY, database->name, database->name);
	fprintf(client.to, "SELECT EXISTS (SELECT 1 " FLOAT_COLUMNS ");\n", database->name);
	while (answered > 0 &&
	       (answered = client_answer(&client, line, sizeof(line), -1, STALL_MS)) > 0 && *line &&
	       plan->count < BROKEN_VIEWS_MAX)
		leave_out(plan, database->name, line);
	if (answered > 0)
		answered =
			client_answer(&client, plan->history, sizeof(plan->history), -1, STALL_MS);
	if (answered > 0)
		answered = client_answer(&client, line, sizeof(line), -1, STALL_MS);
	plan->has_floats = answered > 0 && *line == '1';
	if (answered == 0) {
		log_warnx("the server has not listed the views for %d minutes", STALL_MS / 60000);
		kill(client.pid, SIGKILL);
	}
	client_close(&client);
	return answered > 0 ? 0 : -1;
}

static void report_omissions(const struct database *database, struct dump_plan *plan)
{
	if (plan->has_floats && database->host)
		dump_floats_are_short(database);
	for (size_t i = 0; i < plan->count; i++)
		log_warnx(i < plan->tables ? "the table %s is damaged, and is not in the copy"
					   : "the view %s is broken, and is not in the dump",
			  client_printable(strchr(plan->option[i], '=') + 1));
	if (strcmp(plan->history, "omit") == 0)
		log_warnx("the history of system-versioned tables is not in the dump: that needs "
			  "MariaDB 11.8, and no table that is versioned by transaction");
}

/* Without --hex-blob: it doubles a row, and the server would refuse to load one of 33 MB. */
static pid_t start_writer(const struct database *database, const char *socket,
			  struct dump_plan *plan, int out)
{
	const char *host = database->host;
	const char *argument[OPTIONS_MAX + BROKEN_VIEWS_MAX] = {CLIENT_DUMP,
								CLIENT_OPTIONS,
								host ? "--host" : "--socket",
								host ? host : socket,
								"--user",
								host ? database_user(database)
								     : "root",
								"--single-transaction",
								"--quick",
								"--routines",
								"--events",
								"--max-allowed-packet=256M"};
	size_t count = 0;

	while (argument[count])
		count++;
	for (size_t i = 0; i < plan->count; i++)
		argument[count++] = plan->option[i];
	if (strcmp(plan->history, "dump") == 0)
		argument[count++] = "--dump-history";
	argument[count] = database->name;
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	const pid_t writer = client_run(null, out, argument);
	if (writer < 0)
		log_warn("start " CLIENT_DUMP);
	close(null);
	return writer;
}

/* Call end_relay() when the writer has ended. */
static pid_t start_dump(const struct database *database, struct dump_plan *plan, int out)
{
	char socket[FLOATS_SOCKET_BYTES];

	plan->relay = -1;
	if (make_plan(database, plan) < 0)
		return -1;
	if (!plan->has_floats || database->host)
		return start_writer(database, database->socket, plan, out);
	const int listener = dump_floats_listen(socket);
	if (listener < 0)
		return -1;
	const pid_t writer = start_writer(database, socket, plan, out);
	if (writer > 0)
		plan->relay = dump_floats_relay(listener, writer, database);
	if (writer > 0 && plan->relay < 0)
		kill(writer, SIGKILL);
	close(listener);
	return writer;
}

static void end_relay(const struct dump_plan *plan)
{
	if (plan->relay > 0 && kill(plan->relay, SIGKILL) == 0)
		client_ended_well(plan->relay);
}

int dump_print(const struct database *database, int fd)
{
	static struct dump_plan plan;
	const bool written = client_ended_well(start_dump(database, &plan, fd));

	end_relay(&plan);
	if (!written)
		return -1;
	report_omissions(database, &plan);
	return 0;
}

/* Waits for the writer as long as the file grows. */
static bool await_writer(pid_t writer, int fd)
{
	uint64_t grown_ms = loop_now_ms();
	struct stat st = {0};
	off_t size = 0;
	int status = -1;

	while (waitpid(writer, &status, WNOHANG) == 0) {
		if (fstat(fd, &st) == 0 && st.st_size > size) {
			size = st.st_size;
			grown_ms = loop_now_ms();
		}
		if (loop_now_ms() - grown_ms > STALL_MS) {
			log_warnx("no progress for %d minutes: a table may be locked",
				  STALL_MS / 60000);
			kill(writer, SIGKILL);
			client_ended_well(writer);
			return false;
		}
		poll(NULL, 0, LOOK_MS);
	}
	if (WIFSIGNALED(status) && WTERMSIG(status) != SIGPIPE)
		log_warnx(CLIENT_DUMP " was ended by signal %d", WTERMSIG(status));
	return status == 0;
}

int dump_write(const struct database *database, const char *preamble, int fd)
{
	/* A small change of the data is then a small change for restic and rsync. */
	static const char *const gzip[] = {CLIENT_GZIP, "-c", "--rsyncable", NULL};
	static struct dump_plan plan;
	int between[2];

	if (pipe2(between, O_CLOEXEC) < 0) {
		log_warn("make a pipe");
		return -1;
	}
	dprintf(between[1], "%s", preamble); /* it fits the pipe */
	const pid_t packer = client_run(between[0], fd, gzip);
	close(between[0]);
	const pid_t writer = start_dump(database, &plan, between[1]);
	close(between[1]);
	const bool written = writer > 0 && await_writer(writer, fd);
	end_relay(&plan);
	if (!client_ended_well(packer) || !written)
		return -1;
	if (fsync(fd) < 0) {
		log_warn("write the dump");
		return -1;
	}
	report_omissions(database, &plan);
	return 0;
}
