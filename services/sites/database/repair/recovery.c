#include "services/sites/database/repair/recovery.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/repair/damaged.h"
#include "services/sites/database/repair/observer.h"
#include "services/sites/database/server/install.h"
#include "services/sites/database/server/upgrade.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"

#define REQUEST	      "%s/start-failed"
#define ARGUMENTS_MAX 64
#define FILES_MAX     64 /* of one run; the next run names the rest */
#define RUNS_MAX      100
#define WAY_OUT	      "see \"The database server does not start\" in the manual"

/* What a temporary server has said. */
struct run {
	bool forced, ended_well;
	char shared[NAME_MAX + 1]; /* a damaged file of all sites */
	char error[200];	   /* the first */
	size_t count;
	struct table_file file[FILES_MAX];
};

void recovery_request(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), REQUEST, directory);
	const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		log_warn("create %s", path);
	else
		close(fd);
}

void recovery_withdraw(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), REQUEST, directory);
	unlink(path);
}

static void add_file(struct run *run, const struct table_file *file)
{
	if (!*file->folder) {
		memcpy(run->shared, file->name, sizeof(run->shared));
		return;
	}
	for (size_t i = 0; i < run->count; i++)
		if (strcmp(run->file[i].folder, file->folder) == 0 &&
		    strcmp(run->file[i].name, file->name) == 0)
			return;
	if (run->count < FILES_MAX)
		run->file[run->count++] = *file;
}

/* No site can reach a temporary server, so all its lines are its own. False: it must not go on. */
static bool read_line(struct run *run, const char *line)
{
	struct table_file file;
	const enum error_log_event event = error_log_classify(line, &file);

	if (event != LOG_OTHER && !*run->error)
		sscanf(line, "%*[^]]] %199[^\n]", run->error);
	/* A page is newer than the end of the log: the log has lost its rest. */
	if (strstr(line, " is in the future!"))
		snprintf(run->shared, sizeof(run->shared), "ib_logfile0");
	if (event == LOG_DAMAGED || (event == LOG_NOT_FOUND && !run->forced))
		add_file(run, &file);
	return !run->forced || (run->count == 0 && !*run->shared);
}

static pid_t start_server(const struct recovery *recovery, bool forced, const char *sql, int errors)
{
	const int text = subprocess_input(recovery->settings, strlen(recovery->settings));
	const int settings = dup(text); /* stays open in the server */
	const int input = subprocess_input(sql, strlen(sql));
	char defaults[64];
	const char *argument[ARGUMENTS_MAX] = {recovery->argument[0], defaults};
	size_t count = 2;
	pid_t pid = -1;

	snprintf(defaults, sizeof(defaults), "--defaults-file=/proc/self/fd/%d", settings);
	for (; recovery->argument[count] && count < ARGUMENTS_MAX - 4; count++)
		argument[count] = recovery->argument[count];
	argument[count++] = "--bootstrap";
	argument[count++] = "--innodb-fast-shutdown=1";
	argument[count] = forced ? "--innodb-force-recovery=1" : NULL;
	if (settings >= 0 && input >= 0)
		pid = client_run_server(input, 0, errors, (char *const *)(uintptr_t)argument);
	if (pid < 0)
		log_warn("start %s", argument[0]);
	close(text);
	close(settings);
	close(input);
	return pid;
}

static void run_server(const struct recovery *recovery, bool forced, const char *sql,
		       struct run *run)
{
	char buffer[2 * PIPE_BUF];
	char line[PIPE_BUF];
	int said[2];
	bool allowed = true;

	*run = (struct run){.forced = forced};
	if (observer_pipe(said) < 0)
		return;
	const pid_t pid = start_server(recovery, forced, sql, said[1]);
	close(said[1]);
	FILE *from = fdopen(said[0], "r");
	if (!from || setvbuf(from, buffer, _IOFBF, sizeof(buffer)) != 0)
		fatal("read the server's messages");
	while (allowed && fgets(line, sizeof(line), from)) {
		allowed = read_line(run, line);
		if (!allowed)
			kill(pid, SIGKILL);
		fputs(line, stderr);
	}
	run->ended_well = client_ended_well(pid) && allowed;
	fclose(from);
}

/* The server's own InnoDB tables have only statistics, or are unused. They can begin empty. */
static void recreate_own_tables(const struct recovery *recovery, struct run *run)
{
	static const char *const tables[] = {"innodb_table_stats", "innodb_index_stats",
					     "transaction_registry", "gtid_slave_pos"};
	struct buffer sql = {0};
	FILE *to = buffer_begin(&sql);
	char path[PATH_MAX];

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		snprintf(path, sizeof(path), "%s/files/mysql/%s.ibd", recovery->directory,
			 tables[i]);
		if (access(path, F_OK) < 0)
			fprintf(to, "DROP TABLE IF EXISTS mysql.%s;\n", tables[i]);
	}
	/* An image has the statements of its newest server only. */
	const bool due = ftell(to) > 0 && strcmp(recovery->argument[0], SERVER) == 0 &&
			 install_print_missing_tables(to) == 0;
	buffer_end(&sql);
	if (due)
		run_server(recovery, false, sql.text, run);
	free(sql.text);
}

/* Returns how many files were moved, or -1 with a message printed. */
static int set_aside(const char *directory, const struct run *run)
{
	int moved = 0;

	if (*run->shared) {
		log_warnx("%s is damaged, and all databases need it: " WAY_OUT, run->shared);
		return -1;
	}
	if (run->count == 0) {
		log_warnx("the server does not start (%s): " WAY_OUT,
			  *run->error ? run->error : "see the log");
		return -1;
	}
	for (size_t i = 0; i < run->count; i++) {
		const int result = damaged_set_aside(directory, &run->file[i]);
		if (result < 0)
			return -1;
		moved += result;
	}
	return moved;
}

int recovery_run(const struct recovery *recovery)
{
	static struct run run;
	char path[PATH_MAX];
	bool forced = false;

	snprintf(path, sizeof(path), REQUEST, recovery->directory);
	if (access(path, F_OK) < 0)
		return 0;
	worker_status("the last start has failed: looking for damaged tables");
	for (int runs = 0; runs < RUNS_MAX; runs++) {
		run_server(recovery, forced, "", &run);
		if (run.ended_well) {
			recreate_own_tables(recovery, &run);
			recovery_withdraw(recovery->directory);
			return 0;
		}
		const int moved = set_aside(recovery->directory, &run);
		if (moved < 0)
			return -1;
		if (moved == 0 && forced)
			break;
		forced = moved == 0;
	}
	log_warnx("the server does not start without the damaged tables: " WAY_OUT);
	return -1;
}
