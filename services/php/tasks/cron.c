/*
 * Runs a site's scheduled tasks, as its user, on one php node at a time:
 *
 *   cron DIRECTORY TASK… -- PHP [ARG…]
 *
 * Each TASK is a line of tasks/crontab.h; PHP with its arguments stands for the word "php" in it.
 * What was due while no node could run it, for an hour at most, is begun once by the next one. A
 * task that its machine took along is not repeated before its time: half a newsletter was sent.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/php/shell/feature.h"
#include "services/php/tasks/crontab.h"
#include "services/php/tasks/feature.h"
#include "services/php/tasks/results.h"
#include "services/php/tasks/shell_task.h"
#include "services/php/tasks/task_ini.h"
#include "services/php/tasks/turn.h"
#include "src/base/arena.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/site/site_mode.h"
#include "src/worker/worker.h"

#define LOOK_MS 1000 /* for the end of a task */
#define TURN_MS 5000 /* tries to have the turn, and looks whether it is still ours */

struct task {
	const char *text;
	struct cron cron;
	struct words argument;
	pid_t pid; /* 0: does not run */
	struct task_result result;
};

struct site {
	struct arena arena;
	struct turn turn;
	struct crontab table;
	struct task *task;
	size_t count;
	char **php; /* the program and its arguments */
};

static int prepare_task(const void *owner)
{
	const struct site *site = owner;

	unsetenv("NOTIFY_SOCKET");
	if (site->table.shell)
		setpgid(0, 0); /* `kill 0` must not end this service */
	site_mode_restore(site->turn.directory);
	return chdir(site->turn.directory);
}

static const char *results_of(const struct site *site)
{
	static struct buffer text;

	buffer_begin(&text);
	for (const struct task *task = site->task; task < site->task + site->count; task++)
		if (task->cron.command.count > 0)
			result_print(text.stream, task->text, &task->result);
	buffer_end(&text);
	return text.text;
}

/* What still ran when the turn came here has ended with the one who had it. */
static void load_results(const struct site *site)
{
	static char file[RESULTS_BYTES];
	const ssize_t n = pread(site->turn.fd, file, sizeof(file) - 1, 0);
	const time_t now = time(NULL);
	bool changed = false;

	file[n > 0 ? n : 0] = '\0';
	for (struct task *task = site->task; task < site->task + site->count; task++) {
		task->result = result_find(file, task->text);
		changed |= task->result.running ||
			   (!task->result.known && task->cron.command.count > 0);
		if (task->result.running)
			result_end(&task->result, RESULT_LOST, now);
		if (!task->result.known)
			task->result.known = now;
	}
	if (changed)
		turn_note(&site->turn, results_of(site));
}

static void begin(const struct site *site, struct task *task, time_t now)
{
	if (task->pid > 0) {
		log_warnx("%s: not begun again: it still runs, since %lld s", task->text,
			  (long long)(now - task->result.start));
		return;
	}
	const struct subprocess program = {.argv = task->argument.word,
					   .flags = SUBPROCESS_UNBLOCK,
					   .prepare = prepare_task,
					   .context = site};
	task->pid = site->table.shell ? shell_task_start(&program) : subprocess_start(&program);
	if (task->pid < 0) {
		log_warn("%s: fork", task->text);
		task->pid = 0;
		result_end(&task->result, 127, now);
		return;
	}
	worker_status("runs %s", task->text);
}

static void end(struct task *task, int status)
{
	const long long seconds = (long long)(time(NULL) - task->result.start);
	char how[RESULT_TEXT_BYTES];

	result_end(&task->result, WIFSIGNALED(status) ? -WTERMSIG(status) : WEXITSTATUS(status),
		   time(NULL));
	result_describe(task->result.code, how);
	task->pid = 0;
	(status == 0 ? log_info : log_warnx)("%s: ended %s after %lld s", task->text, how, seconds);
	worker_status("%s: ended %s after %lld s", task->text, how, seconds);
}

/* How many still run. */
static size_t look_for_ends(const struct site *site)
{
	size_t running = 0;
	bool any = false;
	int status;

	for (size_t i = 0; i < site->count; i++) {
		struct task *task = &site->task[i];
		if (task->pid > 0 && waitpid(task->pid, &status, WNOHANG) == task->pid) {
			end(task, status);
			any = true;
		}
		running += task->pid > 0;
	}
	/* After a pause of this machine, the file may be another node's. */
	if (any && turn_is_ours(&site->turn))
		turn_note(&site->turn, results_of(site));
	return running;
}

/* False: the turn is lost. */
static bool begin_due(struct site *site, time_t now)
{
	const time_t minute = now - now % 60;
	time_t after = site->turn.begun;
	bool any = false;

	if (now < CLOCK_SET_S)
		return true;
	/* The first time; or one whose clock was wrong wrote it. */
	if (after == 0 || after > minute + CRON_CATCH_UP_S)
		return turn_begin(&site->turn, minute, results_of(site));
	if (after < minute - CRON_CATCH_UP_S)
		after = minute - CRON_CATCH_UP_S;
	for (struct task *task = site->task; task < site->task + site->count; task++) {
		if (!cron_was_due(&task->cron, after, minute))
			continue;
		any = true;
		if (task->pid == 0)
			task->result.start = now;
		task->result.running = true;
	}
	if (!any)
		return true;
	/* First the word, then the deed: whoever is next begins none of them a second time. */
	if (!turn_begin(&site->turn, minute, results_of(site)))
		return false;
	for (size_t i = 0; i < site->count; i++)
		if (cron_was_due(&site->task[i].cron, after, minute))
			begin(site, &site->task[i], now);
	return true;
}

static int follow(struct site *site, int signals)
{
	struct pollfd told = {.fd = signals, .events = POLLIN};
	int since_look_ms = 0;

	for (;;) {
		const size_t running = look_for_ends(site);
		const time_t now = time(NULL);
		if (!begin_due(site, now) ||
		    (running > 0 && since_look_ms >= TURN_MS && !turn_is_ours(&site->turn))) {
			/* With this process end the tasks that it began. */
			log_warnx("another node may run the tasks now: %zu end here", running);
			return 1;
		}
		if (since_look_ms >= TURN_MS)
			since_look_ms = 0;
		const int to_next_ms = (int)(60 - now % 60) * 1000;
		const int wait_ms = look_for_ends(site) > 0 ? LOOK_MS : to_next_ms;
		if (poll(&told, 1, wait_ms) > 0)
			break;
		since_look_ms += wait_ms;
	}
	/* Stopped in order: they may finish, as long as the service has time. */
	while (look_for_ends(site) > 0)
		poll(NULL, 0, LOOK_MS / 10);
	return 0;
}

static bool read_task(struct site *site, const char *text, struct task *task)
{
	struct arena *arena = &site->arena;
	static struct config_report report;
	const struct place place = {&report, "arguments", 0, "cron"};
	const struct words *command = &task->cron.command;
	char alarm[256];
	bool good = true;

	*task = (struct task){.text = text};
	if (!crontab_parse(arena, &place, &site->table, text, &task->cron)) {
		log_warnx("%s", report.latest);
		return false;
	}
	if (!cron_has_zone(&task->cron)) {
		log_warn("CRON_TZ: %s", task->cron.zone);
		snprintf(alarm, sizeof(alarm),
			 "cron: %s has an unknown CRON_TZ, and its tasks run by UTC",
			 strrchr(site->turn.directory, '/') + 1);
		worker_alarm(alarm, false);
	}
	if (site->table.shell)
		return command->count == 0 ||
		       shell_task_arguments(arena, &site->table, &task->cron, &task->argument);
	const bool by_php = cron_runs_php(&task->cron);
	for (char **php = site->php; good && by_php && *php; php++)
		good = words_add(arena, &task->argument, *php);
	for (size_t i = by_php; good && i < command->count; i++)
		good = words_add(arena, &task->argument, command->word[i]);
	return good;
}

static bool read_arguments(struct site *site, int argc, char **argv)
{
	size_t tasks = 0;

	while (2 + (int)tasks < argc && strcmp(argv[2 + tasks], "--") != 0)
		tasks++;
	if (tasks == 0 || 2 + (int)tasks + 1 >= argc || argv[1][0] != '/')
		return false;
	site->table.shell = getenv(SHELL_VARIABLE) != NULL;
	site->table.zone = getenv("TZ");
	site->php = &argv[2 + tasks + 1];
	site->turn = (struct turn){.directory = argv[1], .fd = -1};
	site->task = arena_alloc(&site->arena, tasks * sizeof(*site->task));
	for (; site->task && site->count < tasks; site->count++)
		if (!read_task(site, argv[2 + site->count], &site->task[site->count]))
			return false;
	return site->task;
}

int cron_worker(int argc, char **argv)
{
	static struct site site;

	if (!read_arguments(&site, argc, argv))
		return worker_usage("expected DIRECTORY TASK… -- PHP [ARG…]");
	const int signals = worker_stop_signals();
	if (signals < 0)
		return 1;
	struct pollfd told = {.fd = signals, .events = POLLIN};
	site_mode_restore(site.turn.directory);
	worker_status("another node runs them");
	while (!turn_take(&site.turn))
		if (poll(&told, 1, TURN_MS) > 0)
			return 0;
	load_results(&site);
	worker_status("runs the site's tasks");
	if (task_ini_create(site.php) < 0)
		log_warn("write the site's settings for a PHP that a task starts");
	const int code = follow(&site, signals);
	task_ini_remove();
	return code;
}
