/*
 * Worker `@runaways SECONDS`: raises an alarm for a process of a site's pages that computes for so
 * long outside any request. Tasks and the owner's commands have other services, and may do that.
 *
 * lighttpd keeps a request open after its client has left. So one request may also compute only for
 * REQUEST_FACTOR times as long.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/php/processes/feature.h"
#include "services/php/processes/requests.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/percent.h"
#include "src/base/tree.h"
#include "src/process/cgroup.h"
#include "src/syntax/values.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define LOOKS	       12 /* in SECONDS */
#define REQUEST_FACTOR 5
#define POINTS	       (LOOKS * REQUEST_FACTOR) /* for the alarm, which lasts until all are lost */
#define SHOWN_MAX      3			/* processes of one site in the log, at each look */

struct suspect {
	pid_t pid;
	uint64_t start_ms;
	unsigned long request; /* in which it last ran */
	int points;
	bool is_runaway;
};

/* The result of one look. */
struct look {
	struct arena arena;
	struct suspect *suspect;
	size_t count;
};

struct watch {
	struct worker_context context;
	struct look before, now;
	struct requests requests;
};

static struct suspect recall(const struct look *before, const struct process *process)
{
	for (size_t i = 0; i < before->count; i++)
		if (before->suspect[i].pid == process->pid &&
		    before->suspect[i].start_ms == process->start_ms)
			return before->suspect[i];
	return (struct suspect){.pid = process->pid, .start_ms = process->start_ms};
}

/* A worker with many short requests loses more points than it gains. */
static void score(struct suspect *suspect, bool runs, unsigned long request)
{
	if (runs && !request)
		suspect->points += REQUEST_FACTOR;
	else if (runs && request == suspect->request)
		suspect->points++;
	else if (runs)
		suspect->points = MAX(suspect->points - REQUEST_FACTOR, 1);
	else
		suspect->points -= REQUEST_FACTOR;
	suspect->points = MIN(suspect->points, POINTS);
	if (request)
		suspect->request = request;
}

/* It may end before anyone runs `ps`. A worker's directory is that of its page. */
static void log_runaway(const char *site, pid_t pid)
{
	char path[32], directory[PATH_MAX] = "", shown[PERCENT_BYTES(200)];
	char command[PROCESS_COMMAND_BYTES];

	snprintf(path, sizeof(path), "/proc/%d/cwd", pid);
	if (readlink(path, directory, sizeof(directory) - 1) < 0)
		return;
	process_command(pid, 2, command);
	/* Further words, and the value of an option, can be passwords. */
	log_warnx("%s: process %d in %s: %.*s", site, pid,
		  percent_encode(directory, shown, sizeof(shown)),
		  (int)MIN(strcspn(command, "="), 200), command);
}

/* Whether the site has a runaway. */
static bool look_at_pages(struct watch *watch, const struct cluster_share *site, int service)
{
	struct look *now = &watch->now;
	const struct processes pages = processes_read(&now->arena, service);
	size_t shown = 0;
	bool any = false;

	for (size_t i = 0; i < pages.count; i++) {
		const struct process *process = &pages.all[i];
		struct suspect suspect = recall(&watch->before, process);
		const bool runs = process->state == 'R';
		score(&suspect, runs,
		      runs ? requests_find(&watch->requests, site, &pages, process) : 0);
		if (suspect.points <= 0)
			continue;
		if (suspect.points == POINTS && !suspect.is_runaway && shown++ < SHOWN_MAX)
			log_runaway(site->name, process->pid);
		suspect.is_runaway |= suspect.points == POINTS;
		any |= suspect.is_runaway;
		now->suspect = allocated(
			arena_grow(&now->arena, now->suspect, now->count, sizeof(suspect)));
		now->suspect[now->count++] = suspect;
	}
	return any;
}

static int look_at_slice(void *owner, int tree, const char *name, int depth)
{
	struct watch *watch = owner;
	const size_t prefix = strlen(CGROUP_SLICE);
	const struct cluster_share *site =
		strncmp(name, CGROUP_SLICE, prefix) == 0
			? cluster_find_share(watch->context.cluster, name + prefix)
			: NULL;
	char path[PATH_MAX];

	(void)depth;
	if (!site)
		return 0;
	snprintf(path, sizeof(path), "%s/php-cgi@%s", name, site->name);
	const int service = tree_open(tree, path);
	if (service < 0)
		return 0;
	if (look_at_pages(watch, site, service))
		alarm_add("runaway", site->name,
			  "%s: a page keeps a processor busy, outside any request or in an endless "
			  "one; see `supervisor ps %s`",
			  site->name, site->name);
	return fd_close(service, 0);
}

int runaways_worker(int argc, char **argv)
{
	static struct watch watch;
	int64_t seconds = 0;
	const int reload = worker_reload_signal(), tree = cgroup_open_parent();

	if (argc != 2 || !number_in(argv[1], 1, 86400, &seconds))
		return worker_usage("expected SECONDS");
	worker_load(&watch.context);
	worker_ready();
	for (;;) {
		watch.requests = (struct requests){.arena = &watch.now.arena};
		if (tree < 0 || tree_walk(tree, 0, &watch, look_at_slice) < 0)
			fatal("read the cgroup of all services");
		alarms_raise(false);
		arena_free(&watch.before.arena);
		watch.before = watch.now;
		watch.now = (struct look){0};
		while (worker_pause(&watch.context, reload, (int)seconds * 1000 / LOOKS))
			;
	}
}
