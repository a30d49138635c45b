/*
 * Follows access logs. One loop serves both workers:
 *
 *   @access-log [--every=SECONDS] [--store=ADDRESS]… FILE ROOT SCRIPT PORT ADDRESS…
 *   @access-logs [--every=SECONDS] DIRECTORY SITES SCRIPT ADDRESS…
 *
 * The first follows one log of lighttpd alone, for ever. The second follows each log of nginx, from
 * its first line until it was quiet for half an hour.
 *
 * However few lines are passed on, both disks are flushed. So it is done every half minute, and
 * sooner only with a full portion.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/web/access-log/access-log.h"
#include "services/web/access-log/feature.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define EVERY	     "--every="
#define STORE	     "--store="
#define EVERY_S	     30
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
	bool single; /* @access-log: it knows no cluster file, and may not fork */
	struct worker_context context;
	struct access_log common;
	const char *directory, *sites;
	uint32_t every_ms;
	bool alarmed;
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

/* Takes over both texts. False after a message. */
static bool follow_file(struct logs *all, char *path, char *root, uint32_t delay_ms)
{
	struct followed *one = calloc(1, sizeof(*one));

	if (!one || !path || !root)
		fatal("follow a log");
	one->log = all->common;
	one->path = path;
	one->root = root;
	if (!access_log_open(&one->log, path, root)) {
		release(one);
		return false;
	}
	one->changed_ms = loop_now_ms();
	one->due_ms = one->changed_ms + delay_ms;
	one->next = all->first;
	all->first = one;
	return true;
}

static void follow(struct logs *all, const char *name)
{
	const struct cluster_share *site = cluster_find_share(all->context.cluster, name);
	const struct followed *one = all->first;
	char *path = NULL, *root = NULL;

	while (one && strcmp(one->log.site, name) != 0)
		one = one->next;
	if (one || !site)
		return;
	if (asprintf(&path, "%s/%s", all->directory, name) < 0 ||
	    asprintf(&root, "%s/%s", all->sites, name) < 0)
		fatal("follow the log of %s", name);
	follow_file(all, path, root, all->every_ms);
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
	alignas(struct inotify_event) char events[4096];

	for (ssize_t n = 0; (n = read(changes, events, sizeof(events))) > 0;)
		FOR_EACH_EVENT (event, events, all->single ? 0 : n)
			if (event->mask & IN_Q_OVERFLOW)
				follow_existing(all);
			else if (event->len > 0)
				follow(all, event->name);
}

static int run_child(const void *log)
{
	alarm(CHILD_S);
	access_log_pass_on_shown(log);
	return 0;
}

/* Among many sites a child does it, so that a slow write holds up no other site. */
static void pass_on(struct logs *all, struct followed *one)
{
	if (all->single)
		access_log_pass_on_shown(&one->log);
	else
		one->child = subprocess_call(run_child, &one->log);
	all->children += one->child > 0;
	one->due_ms = loop_now_ms() + all->every_ms;
}

/* False: the site is gone. */
static bool update_site(const struct logs *all, struct access_log *log)
{
	const struct cluster *cluster = all->context.cluster;
	const struct cluster_share *site = cluster_find_share(cluster, log->site);

	if (!site)
		return false;
	log->port = site->port;
	log->first = site->port;
	log->stores = 0;
	for (size_t i = 0; i < cluster->node_count && log->stores < ADDRESSES_MAX; i++)
		if (strcmp(cluster->node[i].role, "data") == 0)
			log->store[log->stores++] = cluster->node[i].address.address;
	return true;
}

/* False: it is not followed any more. */
static bool step(struct logs *all, struct followed *one, bool last)
{
	const off_t size = lseek(one->log.fd, 0, SEEK_END);
	const uint64_t now_ms = loop_now_ms();

	if (one->child > 0 && waitpid(one->child, NULL, WNOHANG) != 0) {
		one->child = 0;
		all->children--;
	}
	if (!all->single && !update_site(all, &one->log))
		return one->child > 0;
	if (size == one->size && !one->pending)
		return all->single || one->child > 0 || now_ms < one->changed_ms + QUIET_MS;
	const struct portion oldest = access_log_look(&one->log);
	one->size = size;
	one->changed_ms = now_ms;
	one->pending = oldest.bytes > 0;
	if (one->pending && one->child <= 0 &&
	    (last || (all->children < CHILDREN_MAX && (oldest.full || now_ms >= one->due_ms))))
		pass_on(all, one);
	return true;
}

static void step_all(struct logs *all, bool last)
{
	FILE *metrics = metrics_begin();

	for (struct followed **at = &all->first, *one = NULL; (one = *at);) {
		if (!step(all, one, last)) {
			*at = one->next;
			release(one);
			continue;
		}
		access_log_add_alarms(&one->log);
		traffic_print(&one->log.traffic, one->log.site, metrics);
		at = &one->next;
	}
	metrics_publish();
	all->alarmed = alarms_raise(false);
}

/* A file reports each write. A directory reports only that a log is opened, which costs less. */
static int watch(const struct logs *all, const char *path)
{
	const int changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);

	if (inotify_add_watch(changes, path, all->single ? IN_MODIFY : IN_OPEN) < 0)
		fatal("watch %s", path);
	return changes;
}

/* Whether there is nothing to do before watch() reports something. */
static bool is_idle(const struct logs *all)
{
	return !all->first || (all->single && !all->first->pending && !all->alarmed);
}

static int run(struct logs *all, int signals, int changes)
{
	if (signals < 0)
		return 1;
	worker_ready();
	step_all(all, false);
	for (enum worker_order order = WORKER_NO_ORDER; order != WORKER_STOP;) {
		if (is_idle(all))
			poll((struct pollfd[]){{signals, POLLIN, 0}, {changes, POLLIN, 0}}, 2, -1);
		order = worker_wait(&all->context, signals, LOOK_MS);
		if (order == WORKER_RELOAD)
			follow_existing(all);
		follow_opened(all, changes);
		step_all(all, order == WORKER_STOP);
	}
	while (wait(NULL) > 0)
		;
	return 0;
}

static bool add_address(struct in_addr list[ADDRESSES_MAX], size_t *count, const char *text)
{
	if (*count < ADDRESSES_MAX && inet_pton(AF_INET, text, &list[(*count)++]) == 1)
		return true;
	log_warnx("found \"%s\", expected one of at most %d IPv4 addresses", text, ADDRESSES_MAX);
	return false;
}

/*
 * Reads the options, `count` words of which the third is the script, and the addresses. Returns
 * those words; NULL: something is wrong.
 */
static char **read_arguments(struct logs *all, int argc, char **argv, int count)
{
	const bool given = argc > 1 && strncmp(argv[1], EVERY, strlen(EVERY)) == 0;
	struct access_log *log = &all->common;
	int64_t every_s = EVERY_S;

	if (given && !number_in(argv[1] + strlen(EVERY), 1, UINT16_MAX, &every_s))
		return NULL;
	argc -= 1 + given;
	argv += 1 + given;
	for (; argc > 0 && strncmp(*argv, STORE, strlen(STORE)) == 0; argc--, argv++)
		if (!add_address(log->store, &log->stores, *argv + strlen(STORE)))
			return NULL;
	if (argc <= count)
		return NULL;
	log->script = argv[2];
	all->every_ms = (uint32_t)every_s * 1000;
	for (int i = count; i < argc; i++)
		if (!add_address(log->address, &log->addresses, argv[i]))
			return NULL;
	return argv;
}

int access_log_worker(int argc, char **argv)
{
	static struct logs all = {.single = true};
	int64_t port = 0;

	argv = read_arguments(&all, argc, argv, 4);
	if (!argv || !number_in(argv[3], 1, UINT16_MAX, &port))
		return worker_usage("expected [" EVERY "SECONDS] [" STORE
				    "ADDRESS]… FILE ROOT SCRIPT PORT ADDRESS…");
	all.common.port = (uint16_t)port;
	if (!follow_file(&all, strdup(argv[0]), strdup(argv[1]), 0))
		return 1;
	return run(&all, worker_stop_signals(), watch(&all, argv[0]));
}

int access_logs_worker(int argc, char **argv)
{
	static struct logs all;
	const int signals = worker_signals();

	argv = read_arguments(&all, argc, argv, 3);
	if (!argv)
		return worker_usage("expected [" EVERY "SECONDS] DIRECTORY SITES SCRIPT ADDRESS…");
	all.directory = argv[0];
	all.sites = argv[1];
	const int changes = watch(&all, all.directory);
	worker_load(&all.context);
	follow_existing(&all);
	return run(&all, signals, changes);
}
