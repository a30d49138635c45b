/* Worker `@backup`: starts the tasks while this node is the active one, and kills them otherwise. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <sys/param.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/request.h"
#include "services/operation/backup/schedule.h"
#include "services/operation/backup/task.h"
#include "src/cli/view.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/cli/answer.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"

#define LOOK_MS	     2000
#define BUSY_LOOK_MS 500
#define SETTLE_MS    10000 /* for the other node to kill its tasks, and for a takeover to end */
#define REPORT_MS    60000
#define RECOVER_MS   600000
#define COMMANDS_MAX 8

struct running {
	pid_t pid; /* 0: none */
	int client;
};

struct server {
	struct worker_context context;
	struct view view;
	struct schedule schedule;
	struct running command[COMMANDS_MAX];
	size_t commands;
	pid_t recovery;
	bool active, stuck;
	uint64_t held_ms, report_ms, recover_ms;
};

[[noreturn]] static void run_command(struct server *s, int client)
{
	static void (*const task[])(struct worker_context *, const struct request *) = {
		[ACTION_LIST] = request_list,	    [ACTION_NOW] = request_now,
		[ACTION_RESTORE] = request_restore, [ACTION_UNDO] = request_restore,
		[ACTION_CLONE] = request_restore,   [ACTION_KEYS] = request_keys,
		[ACTION_PURGE] = request_purge,	    [ACTION_PROVE] = request_now,
		[ACTION_DISCARD] = request_discard, [ACTION_DIFF] = request_diff,
		[ACTION_DELETE] = request_delete};
	const struct cluster_address *address = backup_address(s->context.cluster);
	struct request request;
	int output = -1, errors = -1;

	if (socket_receive_with(client, &request, sizeof(request), MSG_WAITALL, &output) !=
		    sizeof(request) ||
	    socket_receive_with(client, &(char){0}, 1, 0, &errors) != 1 ||
	    request.action >= ACTIONS || dup2(output, STDOUT_FILENO) < 0 ||
	    dup2(errors, STDERR_FILENO) < 0)
		fatalx("a client has sent no request");
	log_init("supervisor");
	answer_begin((char *[]){request.json ? "--json" : NULL, NULL});
	answer_result(request.action == ACTION_PURGE ? "refused" : NULL);
	if (!s->active)
		fatalx("expected this command on the data node that has served the address %s for "
		       "%d s: see `supervisor lease`",
		       address ? address->name : "of role data", SETTLE_MS / 1000);
	if (request.action == ACTION_NONE)
		_exit(0);
	worker_reload(&s->context); /* the verb may have added a site just now */
	task[request.action](&s->context, &request);
	exit(answer_end(0));
}

static void accept_command(struct server *s)
{
	const int client = accept4(STDIN_FILENO, NULL, NULL, SOCK_CLOEXEC);

	if (client < 0)
		return;
	const pid_t pid = task_fork();
	if (pid == 0)
		run_command(s, client);
	s->command[s->commands++] = (struct running){pid, client};
}

/* A command also ends with its client. */
static void collect_commands(struct server *s, bool kill_all)
{
	for (size_t i = s->commands; i-- > 0;) {
		struct running *command = &s->command[i];
		int status = -1;
		if (waitpid(command->pid, &status, WNOHANG) == 0 && !kill_all &&
		    poll(&(struct pollfd){.fd = command->client}, 1, 0) == 0)
			continue;
		task_kill(command->pid);
		if (WIFEXITED(status))
			(void)socket_send_all(command->client,
					      &(uint8_t){(uint8_t)WEXITSTATUS(status)}, 1);
		shutdown(command->client, SHUT_RDWR);
		close(command->client);
		*command = s->command[--s->commands];
		/* Its other processes may hold the site's lock for another moment. */
		if (status != 0)
			s->recover_ms = MIN(s->recover_ms, loop_now_ms() + BUSY_LOOK_MS);
		s->schedule.is_loaded = false;
	}
}

static bool should_be_active(struct server *s)
{
	const struct cluster_address *address = backup_address(s->context.cluster);

	/* A supervisor that is too busy to respond has not handed the address over either. */
	if (address && !view_load(&s->view, NULL, VIEW_LEASES))
		return s->active;
	const struct control_lease *lease = address ? view_lease(&s->view, address->name) : NULL;
	if (!lease || !lease->held)
		s->held_ms = 0;
	else if (!s->held_ms)
		s->held_ms = loop_now_ms();
	return s->held_ms && loop_now_ms() - s->held_ms >= SETTLE_MS;
}

static void stand_by(struct server *s)
{
	collect_commands(s, true);
	if (s->recovery)
		task_kill(s->recovery);
	if (schedule_running(&s->schedule))
		log_info("%s: left to the other node", job_title(schedule_running(&s->schedule)));
	schedule_stop(&s->schedule);
	s->recovery = 0;
	s->report_ms = 0;
	s->recover_ms = 0;
	metrics_begin();
	metrics_publish();
	alarms_raise(false);
	worker_status("stands by");
}

static void work(struct server *s)
{
	int status = 0;

	if (s->recovery && waitpid(s->recovery, &status, WNOHANG) != 0) {
		s->recovery = 0;
		s->report_ms = 0;
		s->stuck = status != 0;
		if (s->stuck)
			s->recover_ms = loop_now_ms() + SETTLE_MS;
	}
	if (loop_now_ms() >= s->recover_ms && !s->recovery) {
		s->recover_ms = loop_now_ms() + RECOVER_MS;
		if ((s->recovery = task_fork()) == 0)
			exit(!changeover_recover_all(s->context.cluster));
	}
	if (!schedule_step(&s->schedule, s->context.cluster) && loop_now_ms() < s->report_ms)
		return;
	schedule_report(&s->schedule, s->context.cluster);
	if (s->stuck)
		alarm_add("backup/restore", NULL,
			  "an interrupted restore cannot be undone, see `log backup`");
	alarms_raise(false);
	const struct job *job = schedule_running(&s->schedule);
	/* client/connection/routing.py looks for the first word. */
	worker_status("active%s%s%s", job ? ": " : "",
		      job && job->kind == JOB_PROVES ? "proof of " : "", job ? job_title(job) : "");
	s->report_ms = loop_now_ms() + REPORT_MS;
}

/* A job's result belongs to the repository that it began with. */
static void reload(struct server *s)
{
	const char *old = backup_settings(s->context.cluster)->repository;

	worker_reload(&s->context);
	const char *new = backup_settings(s->context.cluster)->repository;
	if (!old || !new || strcmp(old, new) != 0)
		schedule_stop(&s->schedule);
	s->schedule.is_loaded = false;
}

int backup_worker(int argc, char **argv)
{
	static struct server s;

	(void)argc;
	(void)argv;
	worker_load(&s.context);
	const int signals = worker_signals();
	if (signals < 0)
		return 1;
	close(3); /* the socket again, as in sd_listen_fds(3) */
	stand_by(&s);
	worker_ready();
	for (;;) {
		struct pollfd wait[2 + COMMANDS_MAX] = {
			{signals, POLLIN, 0},
			{s.commands < COMMANDS_MAX ? STDIN_FILENO : -1, POLLIN, 0}};
		for (size_t i = 0; i < s.commands; i++)
			wait[2 + i].fd = s.command[i].client; /* only for POLLHUP */
		poll(wait, 2 + s.commands,
		     s.commands || schedule_running(&s.schedule) || s.recovery ? BUSY_LOOK_MS
									       : LOOK_MS);
		const enum worker_order order = worker_order(signals);
		if (order == WORKER_STOP)
			return 0;
		if (order == WORKER_RELOAD)
			reload(&s);
		collect_commands(&s, false);
		const bool was_active = s.active;
		s.active = should_be_active(&s);
		if (was_active && !s.active)
			stand_by(&s);
		if (s.active)
			work(&s);
		if (wait[1].revents)
			accept_command(&s);
	}
}
