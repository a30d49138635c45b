#include "services/sites/database/dumps/load_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/seize.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/process/landlock.h"
#include "src/process/restrict.h"
#include "src/process/seccomp.h"

/* As in "ERROR 1064 (42000) at line 21: ...". A client that cannot connect names no line. */
#define AT_LINE " at line "
/* A client that ignores errors shows by this that it has kept its connection to the end. */
#define END_MARK "all programs were tried"

struct pass {
	struct load_file *file;
	const struct database *database;
	unsigned flags;
	char said[16384]; /* the client's messages */
};

static volatile sig_atomic_t running_client;

/* gzip passes on what is not compressed. */
static FILE *unpack(const struct load_file *file, pid_t *unpacker)
{
	static const char *const gzip[] = {CLIENT_GZIP, "-dcf", NULL};
	int plain[2];

	if (lseek(file->fd, 0, SEEK_SET) < 0 || pipe2(plain, O_CLOEXEC) < 0)
		fatal("read the input");
	*unpacker = client_run(file->fd, plain[1], gzip);
	close(plain[1]);
	FILE *from = fdopen(plain[0], "r");
	if (!from)
		fatal("read the input");
	return from;
}

/* The check if `to` is NULL, else the copy. */
static int filter_input(struct load_file *file, FILE *to)
{
	pid_t unpacker = -1;
	FILE *from = unpack(file, &unpacker);
	const int result = to ? dump_filter_copy(&file->filter, from, to)
			      : dump_filter_check(&file->filter, from);

	fclose(from);
	return client_ended_well(unpacker) ? result : -1;
}

int load_file_open(struct load_file *file, int fd, const char *name,
		   const struct database_facts *facts)
{
	*file = (struct load_file){.fd = fd, .filter.statement_limit = facts->statement_limit};
	signal(SIGPIPE, SIG_IGN);
	if (fd < 0 || filter_input(file, NULL) < 0)
		return -1;
	if (!*file->filter.old)
		snprintf(file->filter.old, sizeof(file->filter.old), "%s", name);
	return 0;
}

void load_file_close(struct load_file *file)
{
	if (file->fd >= 0)
		close(file->fd);
	dump_filter_free(&file->filter);
}

/*
 * The filter has refused the client's commands. Should it ever read a file differently from the
 * client, --sandbox stops `system`, `source` and `tee`, and this keeps `connect` off the network.
 * With Landlock the client also writes no file. -1 with errno.
 */
static int confine(const void *unused)
{
	const struct cage cage = {
		.on = 1u << CAGE_FAMILIES, .family = {AF_UNIX}, .family_count = 1};
	struct sock_filter filter[RESTRICT_MAX];

	(void)unused;
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
		return -1;
	landlock_read_only();
	return seccomp_put_on(filter, restrict_program(&cage, filter), false);
}

static pid_t start_client(const struct pass *pass, int in, int out, int messages)
{
	const struct database *database = pass->database;
	char role[128] = "", settings[320], password[128];
	char *const environment[] = {password, NULL};
	const char *const argument[] = {CLIENT,
					CLIENT_OPTIONS,
					"--sandbox",
					"--local-infile=0",
					"--skip-reconnect",
					"--loose-skip-print-query-on-error",
					"--max-allowed-packet=1G",
					"--default-character-set=utf8mb4",
					pass->file->filter.part == DUMP_PROGRAMS ? "--force"
										 : "--skip-force",
					settings,
					database->host ? "--host" : "--socket",
					database->host ? database->host : database->socket,
					"--user",
					database_user(database),
					database->name,
					NULL};

	if (pass->flags & (LOAD_SUSPENDED | LOAD_HAS_ROLE))
		snprintf(role, sizeof(role), ", ROLE `" LOAD_ROLE "%s`", database_user(database));
	/* Strict mode refuses wide tables that the old server had. A site's limit for one statement
	 * is for its pages. Our dumped rows were in their table, whatever its CHECK says. */
	snprintf(settings, sizeof(settings),
		 "--init-command=SET innodb_strict_mode = OFF, max_statement_time = 0, "
		 "wait_timeout = 86400, check_constraint_checks = %d%s",
		 !pass->file->filter.is_own, role);
	snprintf(password, sizeof(password), "MYSQL_PWD=%s", database->password);
	return subprocess_start(&(struct subprocess){.argv = (char *const *)(uintptr_t)argument,
						     .environment = environment,
						     .input = in,
						     .output = out,
						     .errors = messages,
						     .flags = SUBPROCESS_TIED,
						     .prepare = database->host ? NULL : confine});
}

/* At the end of its input the client would run half a statement, perhaps one without its WHERE. */
static void kill_client(int number)
{
	(void)number;
	// NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): errno is safe to read
	if (running_client > 0 && kill(running_client, SIGKILL) < 0 && errno == EPERM)
		_exit(1); /* in a site's sandbox: the client is tied to this process */
}

static void on_interrupt(void (*handler)(int))
{
	signal(SIGINT, handler);
	signal(SIGTERM, handler);
	signal(SIGHUP, handler);
}

static bool run_client(struct pass *pass, enum dump_part part, int out)
{
	int sql[2], messages[2];

	pass->file->filter.part = part;
	/* Each start of database-tend@ sets the site's own password again. */
	if (pass->flags & LOAD_SEIZED && seize_database(pass->database) < 0)
		return false;
	if (pipe2(sql, O_CLOEXEC) < 0 || pipe2(messages, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("make a pipe");
	const pid_t client = start_client(pass, sql[0], out, messages[1]);
	FILE *to = client < 0 ? NULL : fdopen(sql[1], "w");
	if (!to)
		fatal("start " CLIENT);
	close(sql[0]);
	close(messages[1]);
	running_client = client;
	on_interrupt(kill_client);
	/* A write fails if the client has ended, as after `exit`: then its exit code decides. */
	if (filter_input(pass->file, to) < 0 && !ferror(to))
		kill_client(0);
	else if (part == DUMP_PROGRAMS)
		fputs("\nSELECT '" END_MARK "';\n", to);
	fclose(to);
	const bool loaded = client_ended_well(client);
	running_client = 0;
	on_interrupt(SIG_DFL);
	client_read_messages(messages[0], pass->said, sizeof(pass->said));
	close(messages[0]);
	return loaded;
}

static bool run_strictly(struct pass *pass, enum dump_part part)
{
	struct load_file *file = pass->file;
	const int out = pass->flags & LOAD_QUIET ? open("/dev/null", O_WRONLY | O_CLOEXEC) : 0;
	const bool loaded = run_client(pass, part, out);
	const char *line = strstr(pass->said, AT_LINE);

	if (out > 0)
		close(out);
	if (*pass->said)
		log_warnx("%s", pass->said);
	file->connected = line || strncmp(pass->said, "ERROR ", strlen("ERROR ")) != 0;
	file->failed_line = line ? strtoul(line + strlen(AT_LINE), NULL, 10) : 0;
	return loaded;
}

static void name_if_failed(void *said, unsigned long line, const char *title)
{
	char place[64], text[1024];
	const int length = snprintf(place, sizeof(place), AT_LINE "%lu: ", line);
	const char *reason = strstr(said, place);

	if (!reason)
		return;
	reason += length;
	const char *next = strstr(reason, " ERROR ");
	snprintf(text, sizeof(text), "%s is left out: %.*s", title,
		 next ? (int)(next - reason) : 400, reason);
	log_warnx("%s", client_printable(text));
}

static bool run_programs(struct pass *pass)
{
	struct load_file *file = pass->file;
	char selected[256];
	pid_t unpacker = -1;
	int out[2];

	if (pipe2(out, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("make a pipe");
	run_client(pass, DUMP_PROGRAMS, out[1]);
	close(out[1]);
	client_read_messages(out[0], selected, sizeof(selected));
	close(out[0]);
	if (!strstr(selected, END_MARK)) {
		log_warnx("the load of triggers, views and routines has ended early: %s",
			  pass->said);
		return false;
	}
	file->incomplete = *pass->said != '\0';
	if (!file->incomplete)
		return true;
	log_warnx("the server refuses some of the dump's triggers, views, routines or events");
	FILE *from = unpack(file, &unpacker);
	dump_filter_programs(&file->filter, from, pass->said, name_if_failed);
	fclose(from);
	return client_ended_well(unpacker);
}

int load_file_run(struct load_file *file, const struct database *database, unsigned flags)
{
	struct pass pass = {.file = file, .database = database, .flags = flags};
	const char *name = database_user(database);

	file->filter.database = database->name;
	file->connected = file->incomplete = false;
	if (flags & LOAD_ONLY_DROPS)
		return run_strictly(&pass, DUMP_DROPS) ? 0 : -1;
	/* An event runs without the roles of its definer. */
	if (flags & LOAD_SUSPENDED &&
	    client_execute(database->socket,
			   "CREATE ROLE IF NOT EXISTS `" LOAD_ROLE "%s`//\n"
			   "GRANT EVENT ON %s TO `" LOAD_ROLE "%s`//\n"
			   "GRANT `" LOAD_ROLE "%s` TO '%s'//\n",
			   name, accounts_scope(database->name).text, name, name, name) < 0)
		return -1;
	const bool loaded = file->filter.is_own
				    ? run_strictly(&pass, DUMP_TABLES) && run_programs(&pass)
				    : run_strictly(&pass, DUMP_ALL);
	if (flags & LOAD_SUSPENDED)
		client_execute(database->socket, "DROP ROLE IF EXISTS `" LOAD_ROLE "%s`//\n", name);
	return loaded ? 0 : -1;
}
