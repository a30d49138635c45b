/*
 * Worker `@share-files DIR GROUP`: puts files into the shares, directories of DIR, while they are
 * served. GROUP (a number) is the web server's.
 *
 * Seeds are copied by a child, for the shares that this node makes (share-dirs), the smallest
 * first, so that no small site waits for a large one. This process only waits: for its child, for
 * whoever connects to its socket, for what the other data node gives this one (complete.h), and for
 * a reload, which may bring new shares (make.h).
 * When either dies, the copy goes on where it was.
 */
#include "services/sites/share-files/share-files.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/sites/share-files/complete.h"
#include "services/sites/share-files/end_sessions.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/make.h"
#include "services/sites/share-files/seed.h"
#include "services/sites/share-files/sweep.h"
#include "services/sites/share-files/upload.h"
#include "src/base/deadline.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define LISTENER    0
#define RETRY_MS    30000
#define LOOK_MS	    1000  /* for what the other data node gives: no file of it wakes us */
#define LOOK_MAX_MS 15000 /* the other node waits twice as long */
#define LOOK_SHARE  20
#define UPLOADS_MAX 8
#define PLACES	    (UPLOADS_MAX + CLUSTER_ADDRESSES_MAX) /* a sweep can take hours */
#define CLIENT_S    10					  /* for its request */

struct keeper {
	const char *directory;
	gid_t group;
	pid_t child;	      /* copies seeds */
	int pidfd;	      /* of it; -1: there is none */
	pid_t upload[PLACES]; /* 0: none */
	pid_t taker;	      /* moves in what the other data node gave; 0: none */
	uint64_t look_ms;     /* no look for that before then */
	const char *node;     /* this one; NULL: there is no other data node */
};

int share_files_connect(void)
{
	return socket_connect(SHARE_FILES_SOCKET);
}

int share_files_wake(void)
{
	int fd = share_files_connect();

	return fd < 0 ? -1 : close(fd);
}

/* --- the child */

static unsigned long files_of(const char *seed)
{
	struct tree_count count = {0};
	int fd = seed ? tree_open_path(seed) : -1;

	if (fd >= 0) {
		(void)tree_measure(fd, &count); /* the copy reports what cannot be read */
		close(fd);
	}
	return count.files;
}

int share_files_seed(const char *directory, gid_t group)
{
	struct worker_context context;
	unsigned long files[CLUSTER_SHARES_MAX];
	ino_t filling[CLUSTER_SHARES_MAX];
	bool due[CLUSTER_SHARES_MAX];
	int result = 0;

	worker_load(&context); /* anew: there may be other shares than before */
	const size_t count = context.cluster->share_count;
	const struct cluster_share *share = context.cluster->share;
	int root_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (root_fd < 0) {
		log_warn("open %s", directory);
		return 1;
	}
	complete_recover_all(&context, root_fd);
	sites_listed(context.cluster, root_fd, FILLING, "", filling);
	for (size_t i = 0; i < count; i++) {
		due[i] = filling[i] && share[i].address->prefer == context.self;
		files[i] = due[i] ? files_of(files_site(&share[i])->seed) : 0;
	}
	for (;;) {
		size_t next = count, left = 0;
		for (size_t i = 0; i < count; i++) {
			left += due[i];
			if (due[i] && (next == count || files[i] < files[next]))
				next = i;
		}
		if (next == count)
			break;
		due[next] = false;
		make_wait_turn(&context, left);
		if (seed_fill(root_fd, &share[next], group) < 0)
			result = 1;
	}
	close(root_fd);
	return result;
}

/* --- this process */

/* 0 in the child, which goes with this process. */
static pid_t start(void)
{
	const pid_t child = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (child < 0)
		log_warn("fork");
	return child;
}

static int start_seeds(struct keeper *keeper)
{
	keeper->child = start();
	if (keeper->child == 0)
		_exit(share_files_seed(keeper->directory, keeper->group));
	if (keeper->child < 0)
		return -1;
	keeper->pidfd = (int)syscall(SYS_pidfd_open, keeper->child, 0);
	if (keeper->pidfd >= 0)
		return 0;
	log_warn("watch a process");
	kill(keeper->child, SIGKILL);
	waitpid(keeper->child, NULL, 0);
	return -1;
}

/* Whether all that was due is done. */
static bool end_seeds(struct keeper *keeper)
{
	const int status = subprocess_wait(keeper->child);

	close(keeper->pidfd);
	keeper->pidfd = -1;
	if (status == 0)
		worker_status("nothing to do");
	else
		worker_status("a seed could not be copied (log share-files); tried again every "
			      "%d s",
			      RETRY_MS / 1000);
	return status == 0;
}

static int serve_request(const struct keeper *keeper, int client, uint32_t kind)
{
	if (kind == SHARE_FILES_FILL)
		return upload_serve(client, keeper->directory, keeper->group);
	if (kind == SHARE_FILES_SWEEP)
		return sweep_serve(client, keeper->directory);
	if (kind == SHARE_FILES_MAKE)
		return make_serve(client, keeper->directory, keeper->group);
	if (kind == SHARE_FILES_END_SESSIONS)
		return end_sessions_serve(client, keeper->directory);
	log_warnx("a client has sent no request");
	return 1;
}

static int serve_client(const struct keeper *keeper, int client)
{
	const struct timeval patience = {.tv_sec = CLIENT_S};
	uint32_t kind = 0;

	setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	if (recv(client, &kind, sizeof(kind), MSG_PEEK | MSG_WAITALL) == 0)
		return 0; /* it only woke us */
	const int result = serve_request(keeper, client, kind);
	/* The request may have made a seed due, or held the lock of one that was. */
	share_files_wake();
	return result;
}

/* A place for one more; NULL: there is none. Those that have ended are collected here. */
static pid_t *free_place(struct keeper *keeper)
{
	pid_t *free = NULL;
	size_t uploads = 0;

	for (size_t i = 0; i < PLACES; i++) {
		if (keeper->upload[i] > 0 && waitpid(keeper->upload[i], NULL, WNOHANG) != 0)
			keeper->upload[i] = 0;
		if (keeper->upload[i] == 0)
			free = &keeper->upload[i];
		else
			uploads += !sweep_is_run_by(keeper->upload[i]);
	}
	return uploads < UPLOADS_MAX ? free : NULL;
}

/* The directories of new shares, beside a seed that is being copied. Their own seeds come next. */
static void take_new_shares(struct keeper *keeper)
{
	const pid_t child = start();

	if (child == 0)
		_exit(make_new(keeper->directory, keeper->group, NULL));
	if (child > 0)
		waitpid(child, NULL, 0);
}

/* Each has a process of its own. */
static void take_client(struct keeper *keeper)
{
	pid_t *place = free_place(keeper);
	int client = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC);
	if (client < 0)
		return;
	if (place) {
		*place = start();
		if (*place == 0)
			_exit(serve_client(keeper, client));
		if (*place < 0)
			*place = 0;
	}
	close(client);
}

static void take_given(struct keeper *keeper)
{
	struct worker_context context;
	const uint64_t begun_ms = loop_now_ms();
	int root_fd = open(keeper->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (keeper->taker > 0 && waitpid(keeper->taker, NULL, WNOHANG) != 0)
		keeper->taker = 0;
	if (root_fd >= 0 && keeper->taker == 0 && complete_is_given(root_fd, keeper->node)) {
		keeper->taker = start();
		if (keeper->taker == 0) {
			worker_load(&context);
			complete_recover_all(&context, root_fd);
			_exit(0);
		}
		if (keeper->taker < 0)
			keeper->taker = 0;
	}
	if (root_fd >= 0)
		close(root_fd);
	/* While hundreds of seeds are due, a look takes a lock from the other node for each. */
	keeper->look_ms = loop_now_ms() + MIN((loop_now_ms() - begun_ms) * LOOK_SHARE, LOOK_MAX_MS);
}

static void serve(struct keeper *keeper, int signals)
{
	bool due = true;
	uint64_t next_ms = 0;

	for (;;) {
		const uint64_t now_ms = loop_now_ms();
		if (due && keeper->pidfd < 0 && now_ms >= next_ms) {
			due = start_seeds(keeper) < 0;
			next_ms = now_ms + (due ? RETRY_MS : 0);
		}
		struct pollfd wait[] = {{.fd = signals, .events = POLLIN},
					{.fd = LISTENER, .events = POLLIN},
					{.fd = keeper->pidfd, .events = POLLIN}};
		const int seeds_ms = due && keeper->pidfd < 0 ? (int)(next_ms - now_ms) : -1;
		if (poll(wait, 3, earlier_timeout(seeds_ms, keeper->node ? LOOK_MS : -1)) < 0 &&
		    errno != EINTR) {
			log_warn("poll");
			return;
		}
		const enum worker_order order = worker_order(signals);
		if (order == WORKER_STOP)
			return;
		if (order == WORKER_RELOAD) {
			take_new_shares(keeper);
			due = true;
			next_ms = 0;
		}
		if (keeper->node && loop_now_ms() >= keeper->look_ms)
			take_given(keeper);
		if (wait[1].revents != 0) {
			take_client(keeper);
			due = true;
			next_ms = 0;
		}
		if (wait[2].revents != 0 && !end_seeds(keeper)) {
			due = true;
			next_ms = loop_now_ms() + RETRY_MS;
		}
	}
}

int share_files_worker(int argc, char **argv)
{
	struct keeper keeper = {.pidfd = -1};
	struct worker_context context;
	int64_t group;

	if (argc != 3 || argv[1][0] != '/' || !number_in(argv[2], 0, INT32_MAX, &group))
		return worker_usage("expected DIRECTORY GROUP-ID");
	keeper.directory = argv[1];
	keeper.group = (gid_t)group;
	umask(0);
	worker_load_only(&context, NULL);
	keeper.node = context.peer ? context.self->name : NULL;
	int signals = worker_signals();
	if (signals < 0)
		return 1;
	sweep_prepare();
	worker_ready();
	serve(&keeper, signals);
	if (keeper.pidfd >= 0) {
		kill(keeper.child, SIGKILL); /* the next one goes on */
		waitpid(keeper.child, NULL, 0);
	}
	return 0;
}
