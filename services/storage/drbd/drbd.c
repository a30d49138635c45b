#include "services/storage/drbd/drbd.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/fence_local.h"
#include "services/storage/drbd/sizes.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/cluster/fence.h"
#include "src/config/timers.h"
#include "src/kernel/disks.h"
#include "src/kernel/kernel_file.h"
#include "src/worker/worker.h"

#define HELPER_PARAMETER  "/sys/module/drbd/parameters/usermode_helper"
#define CONCURRENT_CHANGE 11  /* drbdsetup's exit code when both ends change state at once */
#define CHANGE_RETRIES	  100 /* of RETRY_MS each */
#define RETRY_MS	  100
#define SAY_AGAIN_MS	  2000 /* two that are equal have agreed long before */

int drbd_idle(const char *why)
{
	struct pollfd stop = {.fd = worker_stop_signals(), .events = POLLIN};

	worker_status("%s", why);
	worker_ready();
	return stop.fd < 0 || poll(&stop, 1, -1) < 0;
}

/* The kernel gets a path without arguments: a link whose name tells the front door what it is. */
static int install_helper(void)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);

	if (n < 0) {
		log_warn("read /proc/self/exe");
		return -1;
	}
	self[n] = '\0';
	if (unlink(DRBD_HELPER_PATH) < 0 && errno != ENOENT) {
		log_warn("remove " DRBD_HELPER_PATH);
		return -1;
	}
	if (symlink(self, DRBD_HELPER_PATH) < 0) {
		log_warn("link " DRBD_HELPER_PATH " to %s", self);
		return -1;
	}
	return kernel_file_writef(DRBD_HELPER_PATH, HELPER_PARAMETER);
}

/* Is the resource there already, from an earlier start that was not undone? -1: cannot tell (said).
 */
static int read_state(struct drbd_state *state)
{
	struct drbd_watch watch;

	if (drbd_watch_open(&watch) < 0) {
		log_warn("run " DRBD_SETUP " events2");
		return -1;
	}
	while (!watch.state.complete && drbd_watch_next(&watch, -1) >= 0)
		;
	*state = watch.state;
	drbd_watch_close(&watch);
	if (!state->complete) {
		log_warnx(DRBD_SETUP " events2 ended before the state was complete");
		return -1;
	}
	return 0;
}

static int down(void)
{
	char *const argv[] = {DRBD_SETUP, "down", DRBD_RESOURCE, NULL};
	struct drbd_state state;

	if (read_state(&state) < 0)
		return -1;
	if (!state.exists)
		return 0;
	for (int i = 0; i < CHANGE_RETRIES; i++) {
		int rc = subprocess_run(argv);
		if (rc != CONCURRENT_CHANGE)
			return rc == 0 ? 0 : -1;
		clock_sleep_ms(RETRY_MS);
	}
	log_warnx("take down " DRBD_RESOURCE ": the peer's state kept changing");
	return -1;
}

#define ENDPOINT_BYTES 64

static char *endpoint(const struct cluster_node *node, char text[ENDPOINT_BYTES])
{
	char address[INET_ADDRSTRLEN];

	inet_ntop(AF_INET, &node->address.address, address, sizeof(address));
	snprintf(text, ENDPOINT_BYTES, "ipv4:%s:%d", address, DRBD_PORT);
	return text;
}

int drbd_connect(const struct worker_context *context, bool discard)
{
	char self[ENDPOINT_BYTES], peer[ENDPOINT_BYTES];
	char timeout[32], ping[32], answer[32], again[32], ko_count[32], buffers[32], epoch[32];
	const unsigned pages = drbd_max_buffers(capacity_read());
	struct timers t;

	endpoint(context->self, self);
	endpoint(context->peer, peer);
	timers_derive(&t, context->cluster, 0);
	/* Two are in tenths of a second, two in seconds. */
	snprintf(timeout, sizeof(timeout), "--timeout=%u", t.drbd_timeout / 100);
	snprintf(ping, sizeof(ping), "--ping-int=%u", t.drbd_ping_int / 1000);
	snprintf(answer, sizeof(answer), "--ping-timeout=%u", t.drbd_ping_timeout / 100);
	snprintf(again, sizeof(again), "--connect-int=%u", t.drbd_connect_int / 1000);
	snprintf(ko_count, sizeof(ko_count), "--ko-count=%u", t.drbd_ko_count);
	snprintf(buffers, sizeof(buffers), "--max-buffers=%u", pages);
	snprintf(epoch, sizeof(epoch), "--max-epoch-size=%u", pages);
	/* The after-sb policies only drop what nobody wrote to; two histories with writes on both
	 * sides are left for a person. */
	char *const argv[] = {DRBD_SETUP,
			      "connect",
			      DRBD_RESOURCE,
			      self,
			      peer,
			      "--protocol=C",
			      "--allow-two-primaries=yes",
			      timeout,
			      ping,
			      answer,
			      again,
			      ko_count,
			      buffers,
			      epoch,
			      "--after-sb-0pri=discard-zero-changes",
			      "--after-sb-1pri=discard-secondary",
			      "--after-sb-2pri=disconnect",
			      discard ? "--discard-my-data" : NULL,
			      NULL};
	return drbd_run("connect", argv);
}

int drbd_cut(const struct worker_context *context, bool consents, int *pid)
{
	char self[ENDPOINT_BYTES], peer[ENDPOINT_BYTES];
	char *const argv[] = {DRBD_SETUP,
			      "disconnect",
			      endpoint(context->self, self),
			      endpoint(context->peer, peer),
			      consents ? NULL : "--force",
			      NULL};

	return drbd_begin(argv, pid);
}

/* Where drbdmeta and drbdsetup-84 keep their lock files; a fresh root has neither. */
static int make_lock_directories(void)
{
	static const char *const paths[] = {"/var",	     "/var/lock", "/var/lib",
					    "/var/lib/drbd", "/var/run",  "/var/run/drbd"};

	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
		if (!tree_make(paths[i], 0755))
			return -1;
	return 0;
}

static int make_resource(void)
{
	/*
	 * suspend-io: a primary that is still the target of a synchronisation and loses its source
	 * has no good data left; its writers wait for the peer. The default fails them, and OCFS2
	 * then panics.
	 */
	char *const resource[] = {DRBD_SETUP, "new-resource", DRBD_RESOURCE,
				  "--on-no-data-accessible=suspend-io", NULL};
	char *const minor[] = {DRBD_SETUP, "new-minor", DRBD_RESOURCE, DRBD_MINOR, "0", NULL};

	if (drbd_run("make the resource", resource) < 0)
		return -1;
	return drbd_run("make the device", minor);
}

static int up(void)
{
	struct worker_context context;
	char disk[PATH_MAX];

	worker_load_only(&context, NULL);
	if (!context.self->disk) {
		log_warnx("node %s has no `disk =` in cluster.conf", context.self->name);
		return 1;
	}
	if (disks_path(context.self->disk, disk, sizeof(disk)) < 0)
		return 1;
	if (make_lock_directories() < 0 || install_helper() < 0 || down() < 0)
		return 1;
	if (drbd_prepare_disk(disk) < 0 || make_resource() < 0)
		return 1;
	/* It connects when the two data nodes have agreed to: service fence. */
	return drbd_attach(disk, context.peer != NULL) < 0 ? 1 : 0;
}

/* One try. 0: done; 1: again; -1: refused for a reason that stays (the tool said it). */
static int change(char *const argv[])
{
	int rc = subprocess_run(argv);
	if (rc == 0)
		return 0;
	return rc == CONCURRENT_CHANGE ? 1 : -1;
}

static void say_waiting(const struct drbd_state *state, const struct fence_client *fence,
			const char *peer)
{
	worker_status("waiting for %s: %s; connection %s, disk %s, peer's disk %s", peer,
		      fence->known ? fence_state_name(fence->word.state) : "nothing decided",
		      state->connection[0] ? state->connection : "none", state->disk,
		      state->peer_disk[0] ? state->peer_disk : "unknown");
}

/*
 * Takes one step towards being primary, as the state allows. 0: primary; 1: wait for the next
 * event; 2: try again soon; -1: cannot. Both disks new: exactly one node, the one with the lower
 * id, declares them equal; the kernel itself refuses that for a disk that was ever in use.
 */
static int advance(const struct drbd_state *state, const struct fence_client *fence, bool first)
{
	static char *const skip_sync[] = {DRBD_SETUP, "new-current-uuid", DRBD_MINOR,
					  "--clear-bitmap", NULL};
	static char *const promote[] = {DRBD_SETUP, "primary", DRBD_MINOR, NULL};
	static char *const force[] = {DRBD_SETUP, "primary", DRBD_MINOR, "--force", NULL};
	const bool may_write = fence->known && fence->word.may_write;

	if (drbd_is_primary(state))
		return 0;
	if (drbd_both_new(state) && first) {
		log_info("both disks are new and equal: no first synchronisation");
		return change(skip_sync) < 0 ? -1 : 2;
	}
	if (may_write && drbd_may_promote(state)) {
		int rc = change(promote);
		return rc == 1 ? 2 : rc;
	}
	if (may_write && fence->word.force && drbd_is_behind(state) && !drbd_is_connected(state)) {
		log_warnx("this disk is behind, and counts as current from now on: an operator "
			  "wants it so");
		int rc = change(force);
		return rc == 1 ? 2 : rc;
	}
	return 1;
}

static int promote_alone(void)
{
	static char *const argv[] = {DRBD_SETUP, "primary", DRBD_MINOR, NULL};
	static char *const force[] = {DRBD_SETUP, "primary", DRBD_MINOR, "--force", NULL};
	struct drbd_state state;

	if (read_state(&state) < 0)
		return 1;
	if (strcmp(state.disk, "Inconsistent") != 0)
		return drbd_run("promote", argv) < 0 ? 1 : 0;
	/* Declared good only if nothing was ever on it: not what an interrupted synchronisation has
	 * left. */
	const int fresh = drbd_is_new();
	if (fresh < 0)
		log_warn("run " DRBD_SETUP " get-gi");
	else if (fresh == 0)
		log_warnx("the disk is the unfinished copy of a peer that cluster.conf does not "
			  "name");
	return fresh == 1 && drbd_run("promote", force) == 0 ? 0 : 1;
}

/* -1: the stream of events has ended. */
static int wait_for_either(struct drbd_watch *watch, struct fence_client *fence, int timeout_ms)
{
	struct pollfd fds[2] = {{.fd = watch->fd, .events = POLLIN}};

	if (fence_client_step(fence, clock_now_ms(CLOCK_MONOTONIC)))
		timeout_ms = 0; /* a word that nobody has acted upon yet */
	size_t more = fence_client_poll(fence, &fds[1], clock_now_ms(CLOCK_MONOTONIC), &timeout_ms);
	if (poll(fds, 1 + more, timeout_ms) < 0 && errno != EINTR)
		return -1;
	fence_client_step(fence, clock_now_ms(CLOCK_MONOTONIC));
	return fds[0].revents ? drbd_watch_next(watch, 0) : 0;
}

/*
 * A node that has just connected says how its disk stands, and a moment later again what it was
 * when it connected. If the other one has declared two new disks equal between the two, it takes
 * that for the present state, and waits for ever for a disk that is current. Whoever sees both as
 * current and nothing decided says once more how things stand: to pause a synchronisation, and to
 * resume it, does so (drbd_state.c, after_state_ch). There is none to pause.
 */
struct patience {
	uint64_t since_ms; /* 0: there is nothing to wait for */
	bool over;	   /* once in a life is enough */
};

static void say_again(struct patience *patience, const struct drbd_state *state, bool decided,
		      const char *peer)
{
	static char *const pause[] = {DRBD_SETUP, "pause-sync", DRBD_MINOR, NULL};
	static char *const resume[] = {DRBD_SETUP, "resume-sync", DRBD_MINOR, NULL};
	struct fence_facts facts;

	drbd_facts(state, &facts);
	if (!facts.linked || decided || patience->over)
		patience->since_ms = 0;
	else if (patience->since_ms == 0)
		patience->since_ms = clock_now_ms(CLOCK_MONOTONIC);
	else if (clock_now_ms(CLOCK_MONOTONIC) >= patience->since_ms + SAY_AGAIN_MS) {
		log_info("both disks are current, and nothing is agreed: tells %s again", peer);
		patience->over = true;
		patience->since_ms = 0;
		drbd_run("say how the disk stands", pause);
		drbd_run("say how the disk stands", resume);
	}
}

static int primary(void)
{
	struct worker_context context;
	struct fence_client fence;
	struct drbd_watch watch;
	struct patience patience = {0};
	int retries = 0;

	worker_load_only(&context, NULL);
	if (!context.peer)
		return promote_alone();
	if (drbd_watch_open(&watch) < 0) {
		log_warn("run " DRBD_SETUP " events2");
		return 1;
	}
	fence_client_init(&fence, FENCE_CLIENT_WRITER);
	int step = 1;
	while (step > 0) {
		if (step == 2 && ++retries > CHANGE_RETRIES) {
			log_warnx("promote: the peer's state kept changing");
			step = -1;
			break;
		}
		const int wait_ms = step == 2 ? RETRY_MS : patience.since_ms ? SAY_AGAIN_MS : -1;
		if (wait_for_either(&watch, &fence, wait_ms) < 0) {
			log_warnx(DRBD_SETUP " events2 ended");
			step = -1;
			break;
		}
		if (!watch.state.complete)
			continue;
		say_waiting(&watch.state, &fence, context.peer->name);
		const bool may_write = fence.known && fence.word.may_write;
		say_again(&patience, &watch.state, may_write, context.peer->name);
		step = advance(&watch.state, &fence, context.self->id < context.peer->id);
	}
	fence_client_close(&fence);
	drbd_watch_close(&watch);
	return step == 0 ? 0 : 1;
}

static int secondary(void)
{
	static char *const argv[] = {DRBD_SETUP, "secondary", DRBD_MINOR, NULL};
	struct drbd_state state;

	if (read_state(&state) < 0)
		return 1;
	if (!drbd_is_primary(&state))
		return 0;
	/* A device that is still open (an unmount just finishing) or a peer that changes too: again
	 * for some seconds. */
	for (int i = 0; i < CHANGE_RETRIES; i++) {
		if (subprocess_run(argv) == 0)
			return 0;
		clock_sleep_ms(RETRY_MS);
	}
	log_warnx("demote " DRBD_DEVICE ": still refused after %d s",
		  CHANGE_RETRIES * RETRY_MS / 1000);
	return 1;
}

static int status(bool json)
{
	struct drbd_state s;

	if (read_state(&s) < 0)
		return 1;
	const char *exists = s.exists ? "true" : "false", *frozen = s.suspended ? "true" : "false";
	if (json)
		printf("{\"exists\":%s,\"role\":\"%s\",\"connection\":\"%s\","
		       "\"peer_role\":\"%s\",\"disk\":\"%s\",\"replication\":\"%s\","
		       "\"peer_disk\":\"%s\",\"suspended\":%s}\n",
		       exists, s.role, s.connection, s.peer_role, s.disk, s.replication,
		       s.peer_disk, frozen);
	else
		printf("exists       %s\nrole         %s\nconnection   %s\npeer-role    %s\n"
		       "disk         %s\nreplication  %s\npeer-disk    %s\nsuspended    %s\n",
		       exists, s.role, s.connection, s.peer_role, s.disk, s.replication,
		       s.peer_disk, frozen);
	return fflush(stdout) == 0 ? 0 : 1;
}

int drbd_worker(int argc, char **argv)
{
	const char *verb = argc >= 2 ? argv[1] : "";

	if (argc == 2 && strcmp(verb, "up") == 0)
		return up();
	if (argc == 2 && strcmp(verb, "down") == 0)
		return down() < 0 ? 1 : 0;
	if (argc == 2 && strcmp(verb, "primary") == 0)
		return primary();
	if (argc == 2 && strcmp(verb, "secondary") == 0)
		return secondary();
	if (strcmp(verb, "status") == 0 &&
	    (argc == 2 || (argc == 3 && strcmp(argv[2], "--json") == 0)))
		return status(argc == 3);
	log_warnx("expected up, down, primary, secondary, or status [--json]; found \"%s\"", verb);
	return 2;
}
