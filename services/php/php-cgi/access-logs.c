/*
 * Worker `@access-logs [--every=SECONDS] DIRECTORY SITES SCRIPT ADDRESS…`: the access logs of all
 * sites that can rest. A site is followed from its first line until it was quiet for half an hour.
 * Children pass the lines on, so a site whose PHP hangs holds up no other.
 */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/php/php-cgi/access-log.h"
#include "services/php/php-cgi/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/service/notify_message.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define LOOK_MS	     5000
#define QUIET_MS     (TRAFFIC_MINUTES * UINT64_C(60000))
#define CHILDREN_MAX 64
#define CHILD_S	     30

struct followed {
	struct followed *next;
	struct access_log log;
	char *path, *root;
	off_t size;
	bool pending;
	pid_t child;
	uint64_t changed_ms, due_ms;
};

struct logs {
	struct worker_context context;
	struct access_log common;
	const char *directory, *sites;
	struct followed *first;
	size_t children;
};

static void release(struct followed *one)
{
	if (one->log.fd >= 0)
		close(one->log.fd);
	free(one->path);
	free(one->root);
	free(one);
}

static void follow(struct logs *all, const char *name)
{
	const struct cluster_share *site = cluster_find_share(all->context.cluster, name);
	struct followed *one = all->first;

	while (one && strcmp(one->log.site, name) != 0)
		one = one->next;
	if (one || !site || !site_can_rest(site))
		return;
	one = calloc(1, sizeof(*one));
	if (!one || asprintf(&one->path, "%s/%s", all->directory, name) < 0 ||
	    asprintf(&one->root, "%s/%s", all->sites, name) < 0)
		fatal("follow the log of %s", name);
	one->log = all->common;
	if (!access_log_open(&one->log, one->path, one->root)) {
		release(one);
		return;
	}
	one->changed_ms = loop_now_ms();
	one->due_ms = one->changed_ms + one->log.every_ms;
	one->next = all->first;
	all->first = one;
}

static void follow_existing(struct logs *all)
{
	static ino_t listed[CLUSTER_SHARES_MAX];

	sites_listed(all->context.cluster, AT_FDCWD, all->directory, "", listed);
	for (size_t i = 0; i < all->context.cluster->share_count; i++)
		if (listed[i])
			follow(all, all->context.cluster->share[i].name);
}

/* nginx closes a log that it has not used for some seconds. */
static void follow_opened(struct logs *all, int changes)
{
	_Alignas(struct inotify_event) char events[4096];

	for (ssize_t n = 0; (n = read(changes, events, sizeof(events))) > 0;)
		for (const char *at = events; at < events + n;) {
			const struct inotify_event *event = (const void *)at;
			if (event->mask & IN_Q_OVERFLOW)
				follow_existing(all);
			else if (event->len > 0)
				follow(all, event->name);
			at += sizeof(*event) + event->len;
		}
}

static int pass_on(const void *context)
{
	alarm(CHILD_S);
	access_log_pass_on_shown(context);
	return 0;
}

/* False: it is not followed any more. */
static bool step(struct logs *all, struct followed *one, bool last)
{
	const struct cluster_share *site = cluster_find_share(all->context.cluster, one->log.site);
	const off_t size = lseek(one->log.fd, 0, SEEK_END);
	const uint64_t now_ms = loop_now_ms();

	if (one->child > 0 && waitpid(one->child, NULL, WNOHANG) != 0) {
		one->child = 0;
		all->children--;
	}
	if (!site || !site_can_rest(site))
		return one->child > 0;
	if (size == one->size && !one->pending)
		return one->child > 0 || now_ms < one->changed_ms + QUIET_MS;
	const struct portion oldest = access_log_look(&one->log);
	one->size = size;
	one->changed_ms = now_ms;
	one->pending = oldest.bytes > 0;
	one->log.port = site->port;
	one->log.first = site->port; /* as for its pages (services/web/nginx/variables.c) */
	if (one->pending && one->child <= 0 &&
	    (last || (all->children < CHILDREN_MAX && (oldest.full || now_ms >= one->due_ms)))) {
		one->child = subprocess_call(pass_on, &one->log);
		one->due_ms = now_ms + one->log.every_ms;
		all->children += one->child > 0;
	}
	return true;
}

static void step_all(struct logs *all, bool last)
{
	static char raised[ALARM_BYTES];
	char alarms[ALARM_BYTES] = "";
	FILE *metrics = metrics_begin();

	for (struct followed **at = &all->first, *one = NULL; (one = *at);) {
		if (!step(all, one, last)) {
			*at = one->next;
			release(one);
			continue;
		}
		const char *text = access_log_alarm(&one->log);
		const size_t used = strlen(alarms);
		if (text)
			snprintf(alarms + used, sizeof(alarms) - used, "%s%s", used ? "; " : "",
				 text);
		traffic_print(&one->log.traffic, one->log.site, metrics);
		at = &one->next;
	}
	metrics_publish();
	if (strcmp(alarms, raised) != 0)
		worker_alarm(alarms, false);
	memcpy(raised, alarms, sizeof(raised));
}

int access_logs_worker(int argc, char **argv)
{
	static struct logs all;
	const int signals = worker_signals(), changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);

	argv = access_log_arguments(&all.common, argc, argv, 3);
	if (!argv) {
		log_warnx("expected [--every=SECONDS] DIRECTORY SITES SCRIPT ADDRESS…");
		return 2;
	}
	all.directory = argv[0];
	all.sites = argv[1];
	if (signals < 0 || inotify_add_watch(changes, all.directory, IN_OPEN) < 0)
		fatal("watch %s", all.directory);
	worker_load(&all.context);
	follow_existing(&all);
	worker_ready();
	for (enum worker_order order = WORKER_NO_ORDER; order != WORKER_STOP;) {
		if (!all.first)
			poll((struct pollfd[]){{signals, POLLIN, 0}, {changes, POLLIN, 0}}, 2, -1);
		order = worker_wait(&all.context, signals, LOOK_MS);
		if (order == WORKER_RELOAD)
			follow_existing(&all);
		follow_opened(&all, changes);
		step_all(&all, order == WORKER_STOP);
	}
	while (wait(NULL) > 0)
		;
	return 0;
}
