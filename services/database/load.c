#include "services/database/load.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "services/database/client.h"
#include "services/database/dump.h"
#include "services/database/dump_filter.h"
#include "services/database/load_input.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/process/landlock.h"
#include "src/process/restrict.h"
#include "src/process/seccomp.h"

#define COPIES	    ".before-load"
#define COPY_KEPT_S ((time_t)7 * 86400)

#define ASK_SERVER                                                                         \
	"SELECT CONCAT_WS(' ', @@max_allowed_packet, (SELECT DEFAULT_COLLATION_NAME FROM " \
	"information_schema.SCHEMATA WHERE SCHEMA_NAME = BINARY '%s'), @@datadir);\n"
#define ASK_OVER_LIMIT "SELECT COUNT(*) FROM mysql.db WHERE User = '%s' AND Create_priv = 'N';\n"
#define ASK_OWN_LIMIT                                                                           \
	"SELECT COUNT(*) = 0 FROM information_schema.SCHEMA_PRIVILEGES WHERE PRIVILEGE_TYPE = " \
	"'CREATE';\n"

/* The head of a copy. A dump alone would leave what the failed load has added. */
#define EMPTY_DATABASE                                                                           \
	"ALTER DATABASE COLLATE %s;\nSET FOREIGN_KEY_CHECKS = 0;\nDELIMITER ;;\n"                \
	"BEGIN NOT ATOMIC FOR o IN (\n"                                                          \
	"SELECT IF(TABLE_TYPE = 'VIEW', 'VIEW', 'TABLE') AS kind, TABLE_NAME AS name\n"          \
	"FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() UNION ALL\n"             \
	"SELECT ROUTINE_TYPE, ROUTINE_NAME\n"                                                    \
	"FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() UNION ALL\n"         \
	"SELECT 'EVENT', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = "        \
	"DATABASE())\n"                                                                          \
	"DO EXECUTE IMMEDIATE CONCAT('DROP ', o.kind, ' `', REPLACE(o.name, '`', '``'), '`');\n" \
	"END FOR; END;;\nDELIMITER ;\n"

struct load {
	const struct load_request *request;
	struct dump_filter filter;
	int input;
	bool over_limit; /* the site's user may drop tables, but not create any */
	char collation[65], copies[PATH_MAX / 2];
	char copy[PATH_MAX]; /* "": there is none */
};

static volatile sig_atomic_t running_client;

static int ask_server(struct load *load)
{
	struct client client;
	char line[1024], count[8] = "";
	int at = 0;

	const char *host = load->request->host;
	if ((host ? client_open_as(&client, host, load->request->database)
		  : client_open(&client, load->request->socket)) < 0)
		return -1;
	fprintf(client.to, ASK_SERVER, load->request->database);
	if (host)
		fputs(ASK_OWN_LIMIT, client.to);
	else
		fprintf(client.to, ASK_OVER_LIMIT, load->request->database);
	int answered = client_answer(&client, line, sizeof(line), -1, -1);
	if (answered > 0)
		answered = client_answer(&client, count, sizeof(count), -1, -1);
	load->over_limit = strcmp(count, "0") != 0;
	client_close(&client);
	if (answered <= 0)
		return -1;
	char *rest = line;
	load->filter.statement_limit = strtoul(line, &rest, 10);
	if (sscanf(rest, " %64[a-z0-9_] %n", load->collation, &at) != 1) {
		log_warnx("%s: found no database, expected a site with `database = yes`",
			  load->request->site);
		return -1;
	}
	/* From /data/.database/files/ to /data: the agent, which runs this command on a node,
	 * may only write in root's own directories. */
	snprintf(load->copies, sizeof(load->copies), "%s/" COPIES, dirname(dirname(rest + at)));
	if (host)
		snprintf(load->copies, sizeof(load->copies), DUMP_FOLDER);
	if (mkdir(load->copies, 0700) == 0 || errno == EEXIST)
		return 0;
	log_warn("create %s", load->copies);
	return -1;
}

/* One pass over the unpacked input: the check if `to` is NULL, else the copy. */
static int read_input(struct load *load, FILE *to)
{
	/* gzip passes on what is not compressed. */
	static const char *const unpack[] = {CLIENT_GZIP, "-dcf", NULL};
	int plain[2];

	if (lseek(load->input, 0, SEEK_SET) < 0 || pipe2(plain, O_CLOEXEC) < 0) {
		log_warn("read the input");
		return -1;
	}
	const pid_t unpacker = client_run(load->input, plain[1], unpack);
	close(plain[1]);
	FILE *from = fdopen(plain[0], "r");
	if (!from)
		fatal("read the input");
	const int result = to ? dump_filter_copy(&load->filter, from, to)
			      : dump_filter_check(&load->filter, from);
	fclose(from);
	return client_ended_well(unpacker) ? result : -1;
}

static int check(struct load *load)
{
	if (read_input(load, NULL) < 0)
		return -1;
	if (!load->over_limit || !load->filter.created)
		return 0;
	log_warnx("%s is over its database's size limit, and cannot create the tables that a dump "
		  "drops: raise the limit first",
		  load->request->site);
	return -1;
}

static void remove_old_copies(const char *copies, time_t now)
{
	DIR *dir = opendir(copies);
	struct stat st;

	for (struct dirent *entry; dir && (entry = readdir(dir));)
		if (fstatat(dirfd(dir), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
		    S_ISREG(st.st_mode) && now - st.st_mtime > COPY_KEPT_S)
			unlinkat(dirfd(dir), entry->d_name, 0);
	if (dir)
		closedir(dir);
}

static int write_copy(const struct load *load, int fd)
{
	char preamble[sizeof(EMPTY_DATABASE) + sizeof(load->collation)];

	snprintf(preamble, sizeof(preamble), EMPTY_DATABASE, load->collation);
	return dump_write(load->request->database, load->request->socket, preamble, fd);
}

int load_write_copy(const struct load_request *request, int fd)
{
	struct load load = {.request = request};

	return ask_server(&load) < 0 ? -1 : write_copy(&load, fd);
}

static int save_copy(struct load *load)
{
	const struct load_request *request = load->request;
	const time_t now = time(NULL);
	char stamp[32];
	struct tm utc;

	remove_old_copies(load->copies, now);
	strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &utc));
	snprintf(load->copy, sizeof(load->copy), "%s/%s.%s.%d" DUMP_SUFFIX, load->copies,
		 request->site, stamp, (int)getpid());
	const int fd = open(load->copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		log_warn("create %s", load->copy);
	const int result = fd < 0 ? -1 : write_copy(load, fd);
	if (fd >= 0)
		close(fd);
	if (result < 0) {
		unlink(load->copy);
		log_warnx("the database cannot be saved first; --force loads without a copy");
	}
	return result;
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

static pid_t start_client(const struct load_request *request, int in, int messages)
{
	char place[PATH_MAX], user[128], password[128];
	char *const environment[] = {password, NULL};
	/* Strict mode refuses wide tables that the old server had. A site's limit for one statement
	 * is for its pages. */
	const char *const argument[] = {
		CLIENT,
		CLIENT_OPTIONS,
		"--sandbox",
		"--local-infile=0",
		"--skip-reconnect",
		"--loose-skip-print-query-on-error",
		"--max-allowed-packet=1G",
		"--default-character-set=utf8mb4",
		"--init-command=SET innodb_strict_mode = OFF, max_statement_time = 0",
		place,
		user,
		request->database,
		NULL};

	snprintf(place, sizeof(place), "--%s=%s", request->host ? "host" : "socket",
		 request->host ? request->host : request->socket);
	snprintf(user, sizeof(user), "--user=%s", request->database);
	snprintf(password, sizeof(password), "MYSQL_PWD=%s", request->password);
	return subprocess_start(&(struct subprocess){.argv = (char *const *)(uintptr_t)argument,
						     .environment = environment,
						     .input = in,
						     .errors = messages,
						     .flags = SUBPROCESS_TIED,
						     .prepare = request->host ? NULL : confine});
}

/* At the end of its input the client would run half a statement, perhaps one without its WHERE. */
static void kill_client(int number)
{
	(void)number;
	// NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): errno is safe to read
	if (running_client > 0 && kill(running_client, SIGKILL) < 0 && errno == EPERM)
		_exit(1); /* in a site's sandbox: the client is tied to this process */
}

/* `said`: the client's messages. */
static bool run_client(struct load *load, char *said, size_t bytes)
{
	int sql[2], messages[2];

	if (pipe2(sql, O_CLOEXEC) < 0 || pipe2(messages, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("nothing was loaded: make a pipe");
	const pid_t client = start_client(load->request, sql[0], messages[1]);
	FILE *to = client < 0 ? NULL : fdopen(sql[1], "w");
	if (!to)
		fatal("nothing was loaded: start " CLIENT);
	close(sql[0]);
	close(messages[1]);
	running_client = client;
	signal(SIGINT, kill_client);
	signal(SIGTERM, kill_client);
	signal(SIGHUP, kill_client);
	/* A write fails if the client has ended, as after `exit`: then its exit code decides. */
	if (read_input(load, to) < 0 && !ferror(to))
		kill_client(0);
	fclose(to);
	const bool loaded = client_ended_well(client);
	running_client = 0;
	client_read_messages(messages[0], said, bytes);
	close(messages[0]);
	return loaded;
}

static void report_unchanged(const struct load_request *request)
{
	log_warnx("nothing was loaded: the database of %s is as it was", request->site);
}

/* The client's message is "ERROR 1064 (42000) at line 21: ...", without a line if it could not
 * connect. Returns whether the database may have changed. */
static bool report_failure(const struct load *load, const char *said)
{
	const char *site = load->request->site, *line = strstr(said, " at line ");

	if (!line && strncmp(said, "ERROR ", strlen("ERROR ")) == 0) {
		report_unchanged(load->request);
		return false;
	}
	if (line)
		log_warnx(
			"the database of %s is partly loaded: the statements before line %lu have "
			"run, except those of an open transaction; the later ones have not",
			site, strtoul(line + strlen(" at line "), NULL, 10));
	else
		log_warnx("the database of %s is partly loaded: the load was interrupted", site);
	if (load->copy[0])
		log_warnx("to return to the state before this load: supervisor database load %s %s",
			  site, load->copy);
	return true;
}

static int run(struct load *load)
{
	char said[900];
	const bool loaded = run_client(load, said, sizeof(said));

	if (*said)
		log_warnx("%s", said);
	if ((loaded || !report_failure(load, said)) && load->copy[0])
		unlink(load->copy);
	return loaded ? 0 : -1;
}

int load_database(const struct load_request *request)
{
	struct load load = {.request = request, .filter.database = request->database, .input = -1};
	int result = -1;

	signal(SIGPIPE, SIG_IGN);
	if (ask_server(&load) == 0)
		load.input = load_input_open(request->file, load.copies);
	if (load.input >= 0 && check(&load) == 0 &&
	    (request->without_copy || save_copy(&load) == 0))
		result = request->only_check ? 0 : run(&load);
	else
		report_unchanged(request);
	if (load.input >= 0)
		close(load.input);
	dump_filter_free(&load.filter);
	return result;
}
