/*
 * The kernel's NFS server of one service address, in the network namespace of that address
 * (netns@NAME).
 *
 *   supervisor worker nfsd NAME [DATA]
 *
 * serves the shares of address NAME, directories of DATA (/data), until SIGTERM.
 *
 * The threads are the kernel's: this process sets them up, answers the kernel's questions about
 * clients and exports, and takes them down. If it is killed, its mount of nfsd goes with it, and
 * the kernel ends the threads.
 *
 * nfsd and rpc_pipefs are mounted in a mount namespace of this process alone: nothing stays mounted
 * when it ends. Its host name is that of the address, in a UTS namespace: NFSv4 clients know a
 * server by it, and so find the same one on whichever node serves, and two different ones where one
 * node serves two addresses.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "services/nfs/nfsd/exports.h"
#include "services/nfs/nfsd/faults_disk.h"
#include "services/nfs/nfsd/feature.h"
#include "services/nfs/nfsd/finish.h"
#include "services/nfs/nfsd/gone.h"
#include "services/nfs/nfsd/members.h"
#include "services/nfs/nfsd/netns.h"
#include "services/nfs/nfsd/shares.h"
#include "services/nfs/nfsd/sizes.h"
#include "services/sites/share-files/sweep.h"
#include "src/base/deadline.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/clusterfile/ports.h"
#include "src/kernel/kernel_file.h"
#include "src/site/serving.h"
#include "src/worker/worker.h"

#define CONTROL	       "/proc/fs/nfsd"
#define PIPE_DIRECTORY "/run/rpc_pipefs"
#define BACKLOG	       64
#define BLOCK_BYTES    "1048576"
#define MEMORY_TRIES   5
#define VERSIONS       "-2 -3 +4 -4.0 +4.1 +4.2\n"
#define READ_MS	       500   /* in order, to read what has come in: the rest is the next server's */
#define ANSWER_MS      5000  /* and to answer it; the end of the threads waits for that as well */
#define QUIET_MS       200   /* without a question: the first clients have what they need */
#define SWEEP_MS       60000 /* there is no hurry */
#define FOLLOW_MS      1000  /* until the next try to be told of the members */
#define MISSED_MS      300   /* until the next look for a share's directory or mark */
#define RECORDS_TRIES \
	5 /* of 1.1 s each, which is how long the kernel waits for the records' keeper */

struct server {
	struct worker_context *context;
	struct exports exports;
	struct shares shares;
	int channel[EXPORTS_CACHES];
	int signals;
	int members; /* -1: nobody tells */
	bool dead[CLUSTER_NODES_MAX];
	uint64_t sweep_ms; /* when what dead clients left is due; 0: nobody has died */
};

static int write_control(const char *name, const char *text)
{
	return kernel_file_writef(text, CONTROL "/%s", name);
}

/* What the kernel has been told of clients and exports; it holds the filesystem busy until flushed.
 */
static int flush_caches(void)
{
	static const enum exports_cache order[] = {EXPORTS_HANDLE, EXPORTS_EXPORT, EXPORTS_CLIENT};
	int result = 0;

	for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++)
		if (kernel_file_writef("1\n", "/proc/self/net/rpc/%s/flush",
				       exports_cache_name(order[i])) < 0)
			result = -1;
	return result;
}

/* Whether this namespace has a server, even one without threads yet. True if that is not known. */
static bool server_exists(void)
{
	char listeners[64];

	return small_file_read(AT_FDCWD, CONTROL "/portlist", listeners, sizeof(listeners)) != 0;
}

/*
 * Ends the threads, if any: their TCP connections are closed, the clients' state is forgotten but
 * on disk.
 *
 * Where there is no server, Linux 6.12 starts one in order to stop it (fs/nfsd/nfssvc.c,
 * nfsd_svc()). On a standby that would begin a grace period in the records of the serving node.
 */
static int stop_threads(void)
{
	int result = server_exists() ? write_control("threads", "0\n") : 0;

	return flush_caches() < 0 ? -1 : result;
}

static int mount_private(const char *type, const char *where)
{
	if (mount(type, where, type, MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0)
		return 0;
	log_warn("mount %s on %s", type, where);
	return -1;
}

static int own_mounts(void)
{
	if (unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) == 0)
		return 0;
	log_warn("make a mount namespace");
	return -1;
}

static int enter_namespaces(const char *name)
{
	if (netns_enter(name) < 0 || own_mounts() < 0)
		return -1;
	if (unshare(CLONE_NEWUTS) < 0 || sethostname(name, strlen(name)) < 0) {
		log_warn("set host name %s", name);
		return -1;
	}
	if (!tree_make(PIPE_DIRECTORY, 0700))
		return -1;
	if (mount_private("rpc_pipefs", PIPE_DIRECTORY) < 0)
		return -1;
	return mount_private("nfsd", CONTROL);
}

/*
 * NFS over TCP on this address alone: nfsd takes the socket over, and opens none of its own (UDP,
 * IPv6) beside it. Its connections inherit that none lingers after the end: a client that is sent
 * the end of its connection waits three seconds before the next, one whose packets meet nothing and
 * then a server that knows no such connection is back at once.
 */
static int give_socket(struct in_addr address)
{
	struct sockaddr_in local = {
		.sin_family = AF_INET, .sin_port = htons(NFS_PORT), .sin_addr = address};
	const struct linger at_once = {.l_onoff = 1, .l_linger = 0};
	int one = 1, result = -1;
	char number[16];

	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		log_warn("socket");
		return -1;
	}
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)) < 0 ||
	    bind(fd, (struct sockaddr *)&local, sizeof(local)) < 0 || listen(fd, BACKLOG) < 0) {
		log_warn("listen on %s port %d", inet_ntoa(address), NFS_PORT);
	} else {
		snprintf(number, sizeof(number), "%d\n", fd);
		result = write_control("portlist", number);
	}
	close(fd);
	return result;
}

/* Makes the kernel reclaim that much, and leaves it free. */
static void free_memory(size_t bytes)
{
	void *pages = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			   MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);

	if (pages != MAP_FAILED)
		munmap(pages, bytes);
}

/*
 * Linux 6.12 takes each thread's buffer from free memory only, and does not reclaim any for it
 * (net/sunrpc/svc.c, svc_init_buffer()). A node that has run for a while has its memory in the page
 * cache. After a failure the threads that did start remain.
 */
static int create_threads(struct in_addr address)
{
	const unsigned count = nfsd_threads(capacity_read());
	const size_t buffers_bytes = (size_t)(count + 4) << 20; /* a block each, and a margin */
	char threads[16];
	struct sysinfo memory;

	snprintf(threads, sizeof(threads), "%u\n", count);
	if (sysinfo(&memory) == 0 && memory.freeram < memory.totalram / 8)
		free_memory(buffers_bytes);
	for (size_t try = 1;; try++) {
		if (!server_exists() && give_socket(address) < 0)
			return -1;
		if (kernel_file_write(CONTROL "/threads", threads) == 0)
			return 0;
		const bool again = errno == ENOMEM && try < MEMORY_TRIES;
		log_warn("start %u threads", count);
		if (!again)
			return -1;
		free_memory(try * buffers_bytes);
	}
}

/*
 * Starts the threads. The kernel then looks for nfs-clients@NAME, for a second; if it does not find
 * it, nobody's locks could be reclaimed later, and it says so only in its log. The pipe that it
 * leaves exactly when it did find it tells.
 */
static int start_threads(struct in_addr address)
{
	for (int try = 1; try <= RECORDS_TRIES; try++) {
		if (create_threads(address) < 0)
			return -1;
		if (access(PIPE_DIRECTORY "/nfsd/cld", F_OK) == 0)
			return 0;
		if (try == 1)
			log_info("waiting for the keeper of the clients' records");
		if (stop_threads() < 0)
			return -1;
	}
	log_warnx("the kernel does not find nfs-clients@, which keeps the clients' records");
	return -1;
}

/*
 * While the link is up (serve@NAME has taken it down if somebody else may serve soon), and the
 * address deaf. Only the threads know what they are at: so all but one end, which they do when they
 * have answered, and the last one must answer us. Then none of them has anything in hand. When the
 * answers have arrived, the link can go, before the end of the connections would be told to their
 * clients (give_socket()).
 */
static void finish(const struct server *server)
{
	const struct in_addr address = server->exports.address->address.address;
	const uint64_t begin_ms = loop_now_ms();

	if (!netns_is_shown())
		return;
	finish_hear_acknowledgements();
	const bool read = finish_reading(NFS_PORT, begin_ms + READ_MS);
	const bool answered = write_control("threads", "1\n") == 0 &&
			      finish_last(address, NFS_PORT, loop_now_ms() + ANSWER_MS) &&
			      finish_arriving(NFS_PORT, loop_now_ms() + ANSWER_MS);
	log_info("%s that was asked is answered, after %llu ms",
		 read && answered ? "all" : "not all",
		 (unsigned long long)(loop_now_ms() - begin_ms));
}

/*
 * Also before a start: a killed predecessor may have left the link up. It goes first, so that no
 * client is told of the end of its connection (see give_socket), or refused a new one.
 */
static int stop(void)
{
	int result = netns_show(false);

	return stop_threads() < 0 ? -1 : result;
}

static int open_channels(struct server *server)
{
	char path[128];

	for (int i = 0; i < EXPORTS_CACHES; i++) {
		snprintf(path, sizeof(path), "/proc/self/net/rpc/%s/channel",
			 exports_cache_name((enum exports_cache)i));
		server->channel[i] = open(path, O_RDWR | O_CLOEXEC);
		if (server->channel[i] < 0) {
			log_warn("open %s", path);
			return -1;
		}
	}
	return 0;
}

/* One question of the kernel. A directory that is not there is answered by a no, so that the asking
 * thread need not wait for its timeout. */
static void answer(struct server *server, enum exports_cache cache)
{
	static char question[EXPORTS_LINE_BYTES];
	static struct exports_line line;

	ssize_t length = read(server->channel[cache], question, sizeof(question));
	if (length <= 0) {
		if (length < 0 && errno != EAGAIN && errno != EINTR)
			log_warn("read the kernel's question, %s", exports_cache_name(cache));
		return;
	}
	for (int refuse = 0; refuse <= 1; refuse++) {
		if (!exports_answer(&server->exports, cache, question, (size_t)length, refuse != 0,
				    &line)) {
			log_warnx("%s: found \"%.*s\", which is no question that is known",
				  exports_cache_name(cache), (int)length, question);
			return;
		}
		if (write(server->channel[cache], line.text, line.length) == (ssize_t)line.length)
			return;
		log_warn("%s: answer \"%.*s\"", exports_cache_name(cache), (int)line.length - 1,
			 line.text);
	}
}

/*
 * Clients may keep what they know of a file until the server tells them of a change (delegations):
 * it learns of those that come by itself. What two servers give out at once can promise nothing.
 */
static int allow_promises(const struct cluster *cluster)
{
	bool one_server = true;

	for (size_t i = 0; i < cluster->share_count; i++)
		one_server &= !cluster->share[i].nearest;
	return one_server ? 0 : kernel_file_writef("0\n", "/proc/sys/fs/leases-enable");
}

static int write_seconds(const char *name, uint32_t ms)
{
	char text[16];

	snprintf(text, sizeof(text), "%u", ms / 1000);
	return write_control(name, text);
}

static int start(struct server *server)
{
	const struct cluster_timers *timers = &server->context->cluster->timers;
	struct in_addr address = server->exports.address->address.address;
	struct faults faults;

	if (stop() < 0)
		return -1;
	if (open_channels(server) < 0 || allow_promises(server->exports.cluster) < 0)
		return -1;
	/* All of these are refused while threads run. */
	if (write_control("versions", VERSIONS) < 0 ||
	    write_control("max_block_size", BLOCK_BYTES) < 0 ||
	    write_seconds("nfsv4leasetime", timers->nfs_lease) < 0 ||
	    write_seconds("nfsv4gracetime", timers->nfs_grace) < 0)
		return -1;
	/* Until here nothing is there that anybody could meet. */
	worker_await_start();
	worker_status("starting threads");
	faults_read(&faults);
	shares_refuse_fatal(&server->shares, &faults, time(NULL));
	return start_threads(address);
}

/* Once the kernel has given up who died, or has not come back after a start. */
static void sweep_later(struct server *server, uint32_t given_up_ms)
{
	server->sweep_ms = loop_now_ms() + given_up_ms + SWEEP_MS;
}

/* Milliseconds until there is something to clear up, or until `other_ms`; -1: never. */
static int clear_up(struct server *server, int other_ms)
{
	const uint64_t now_ms = loop_now_ms();

	if (server->sweep_ms != 0 && server->sweep_ms <= now_ms) {
		server->sweep_ms = 0;
		sweep_ask(CONTROL, server->exports.address->name);
	}
	if (server->sweep_ms == 0)
		return other_ms;
	const int left_ms = (int)(server->sweep_ms - now_ms);
	return other_ms < 0 || left_ms < other_ms ? left_ms : other_ms;
}

/* Another cluster file: other shares, other nodes. What it says of times and of the address itself
 * counts at the next start. False: it has no such address any more. */
static bool take_changes(struct server *server)
{
	const struct exports before = server->exports;
	struct faults faults;

	if (!worker_reload(server->context))
		return true;
	server->exports.cluster = server->context->cluster;
	server->exports.address = worker_address(server->context, before.address->name);
	server->shares.node = server->context->self->name;
	if (!server->exports.address) {
		server->exports = before;
		return false;
	}
	shares_change(&server->shares, &before);
	if (server->shares.refused.count > 0) {
		faults_read(&faults);
		shares_admit(&server->shares, &faults, time(NULL));
	}
	/* Who is dead is told anew, by the nodes' new places. */
	fd_drop(&server->members);
	memset(server->dead, 0, sizeof(server->dead));
	return true;
}

/* When there is nothing else to do. Milliseconds until the next time; -1: no need. */
static int look_at_clients(struct server *server)
{
	if (server->members < 0)
		server->members = members_watch();
	if (server->members < 0)
		return FOLLOW_MS;
	return clear_up(server, gone_look(CONTROL, server->exports.cluster, server->dead));
}

/* Milliseconds until the clients have to be looked at. */
static int hear_members(struct server *server)
{
	bool before[CLUSTER_NODES_MAX];

	memcpy(before, server->dead, sizeof(before));
	if (members_read(server->members, server->exports.cluster, server->dead) == 0) {
		for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
			if (server->dead[i] && !before[i])
				sweep_later(server, server->exports.cluster->timers.nfs_lease);
		return 0;
	}
	fd_drop(&server->members);
	memset(server->dead, 0, sizeof(server->dead));
	return FOLLOW_MS;
}

static void serve(struct server *server)
{
	enum { SIGNALS = EXPORTS_CACHES, MEMBERS, WAITS };
	struct pollfd wait[WAITS];
	int quiet_ms = QUIET_MS;
	bool looked = false;

	for (int i = 0; i < EXPORTS_CACHES; i++)
		wait[i] = (struct pollfd){.fd = server->channel[i], .events = POLLIN};
	wait[SIGNALS] = (struct pollfd){.fd = server->signals, .events = POLLIN};
	sweep_later(server, server->exports.cluster->timers.nfs_grace);
	for (;;) {
		wait[MEMBERS] = (struct pollfd){.fd = server->members, .events = POLLIN};
		int ready = poll(wait, WAITS, quiet_ms);
		if (ready < 0) {
			if (errno == EINTR)
				continue;
			log_warn("poll");
			return;
		}
		if (ready == 0) {
			looked = looked || shares_look(&server->shares);
			quiet_ms = earlier_timeout(look_at_clients(server),
						   shares_refuse(&server->shares));
			quiet_ms = earlier_timeout(quiet_ms, looked ? -1 : MISSED_MS);
			continue;
		}
		const enum worker_order order = worker_order(server->signals);
		if (order == WORKER_STOP)
			return;
		if (order == WORKER_RELOAD) {
			if (!take_changes(server))
				return;
			looked = false;
			quiet_ms = 0;
		}
		for (int i = 0; i < EXPORTS_CACHES; i++)
			if (wait[i].revents != 0)
				answer(server, (enum exports_cache)i);
		if (wait[MEMBERS].revents != 0)
			quiet_ms = hear_members(server);
	}
}

int nfsd_worker(int argc, char **argv)
{
	static struct worker_context context;
	static struct server server;

	server.members = -1;
	if (argc < 2 || argc > 3 || (argc == 3 && (argv[2][0] != '/' || strlen(argv[2]) > 255)))
		return worker_usage("usage: nfsd ADDRESS-NAME [DATA]");
	worker_load(&context);
	server.context = &context;
	server.exports = (struct exports){.cluster = context.cluster,
					  .address = worker_address(&context, argv[1]),
					  .root = argc == 3 ? argv[2] : "/data",
					  .refused = &server.shares.refused};
	if (server.exports.address == NULL)
		return 2;
	server.shares = (struct shares){
		.exports = &server.exports, .node = context.self->name, .channel = server.channel};

	/* From now on an order to stop waits until what was begun can be undone in order. */
	server.signals = worker_signals();
	if (server.signals < 0)
		return 1;
	if (enter_namespaces(argv[1]) < 0)
		return 1;

	int result = start(&server);
	if (result == 0) {
		serving_begin(argv[1]);
		worker_ready();
		worker_status("serving");
		log_info("serving NFS on %s", inet_ntoa(server.exports.address->address.address));
		serve(&server);
		log_info("stopping");
		finish(&server);
	}
	if (stop() < 0)
		result = -1;
	return result == 0 ? 0 : 1;
}
