/*
 * A share, mounted over NFSv4.2 from the service address that serves it.
 *
 *   supervisor worker share NAME [DIRECTORY]
 *
 * mounts it at DIRECTORY/NAME (/srv), tries until the server is there, and unmounts it when told to
 * stop.
 *
 * While it is mounted, this process listens for its server's coming up on another node (moved.h),
 * and says when it does not answer. While nobody answers there is a file DIRECTORY/.NAME.away:
 * lighttpd, which serves all sites by one thread, looks for that before it touches the share.
 * Of the sites that can rest, only one on each php node does this for a server (watcher.h).
 *
 * Web nodes mount it read-only: they hand out files, PHP alone writes them. The kernel follows no
 * symbolic link there, since lighttpd may read all sites (lighttpd/served.lua.in). Where a
 * client cache runs (cachefiles), it is used.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "services/nfs/changes/changes.h"
#include "services/nfs/share/feature.h"
#include "services/nfs/share/forget.h"
#include "services/nfs/share/moved.h"
#include "services/nfs/share/server_probe.h"
#include "services/nfs/share/silence.h"
#include "services/nfs/share/stuck.h"
#include "services/nfs/share/watcher.h"
#include "src/base/clock.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/clusterfile/ports.h"
#include "src/kernel/knock.h"
#include "src/worker/worker.h"

#define PATH_BYTES	    320
#define CONNECT_TIMEOUT_MS  1000
#define RETRY_FIRST_MS	    50
#define RETRY_MAX_MS	    500
#define MOUNT_TIMEOUT_MS    15000
#define UMOUNT_TIMEOUT_MS   4000
#define UMOUNT_FORCE_MS	    2000
#define REPEATED_MS	    200	  /* an announcement so soon after another one is the same */
#define STANDBY_PATIENCE_MS 30000 /* longer than a takeover */
#define OVERDUE_MS	    (2 * SERVER_PROBE_INTERVAL_MS)
#define LOG_EVERY_TRIES	    20

/* Answers of a server that is not there yet, or not ready: worth another try. */
static bool may_pass(int error)
{
	static const int passing[] = {
		ETIMEDOUT, ECONNREFUSED, ECONNRESET, EHOSTUNREACH, EHOSTDOWN, ENETUNREACH, EAGAIN,
		EINTR,	   EIO,		 ENOENT,     ESTALE,	   EPIPE,     EINPROGRESS};

	for (size_t i = 0; i < sizeof(passing) / sizeof(passing[0]); i++)
		if (error == passing[i])
			return true;
	return false;
}

/* Does the kernel have a client cache ready? A line of its table in state A (active) says so. */
static bool cache_is_active(void)
{
	char state = '-';

	/* CACHE REF VOLS OBJS ACCES S NAME */
	FOR_EACH_LINE (line, fopen("/proc/fs/fscache/caches", "re"))
		if (sscanf(line.text, "%*s %*s %*s %*s %*s %c", &state) == 1 && state == 'A')
			return true;
	return false;
}

static bool is_mounted(const char *directory)
{
	char where[PATH_BYTES];

	FOR_EACH_LINE (line, fopen("/proc/self/mounts", "re"))
		if (sscanf(line.text, "%*s %319s nfs4 ", where) == 1 &&
		    strcmp(where, directory) == 0)
			return true;
	return false;
}

/* For mount(2), or without a source for umount2(2). */
struct mounting {
	const char *source, *directory, *data;
	unsigned long flags;
};

/* 0, or an errno. */
static int mount_now(const void *context)
{
	const struct mounting *m = context;
	const int result = m->source ? mount(m->source, m->directory, "nfs4", m->flags, m->data)
				     : umount2(m->directory, (int)m->flags);

	return result == 0 ? 0 : errno;
}

/*
 * In a child: it may hang on a dead server, for good. 0 done; -1 errno, ETIMEDOUT when the child
 * did not come back (it is then left to itself).
 */
static int mount_within(const struct mounting *m, int timeout_ms)
{
	pid_t pid = subprocess_call(mount_now, m);

	if (pid < 0)
		return -1;
	int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
	if (pidfd >= 0) {
		struct pollfd wait = {.fd = pidfd, .events = POLLIN};
		int ready = poll(&wait, 1, timeout_ms);
		close(pidfd);
		if (ready == 0) {
			kill(pid, SIGKILL);
			errno = ETIMEDOUT;
			return -1;
		}
	}
	int status;
	if (waitpid(pid, &status, 0) < 0)
		return -1;
	errno = WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
	return errno == 0 ? 0 : -1;
}

static int umount_within(const char *directory, int flags, int timeout_ms)
{
	const struct mounting away = {.directory = directory, .flags = (unsigned long)flags};

	return mount_within(&away, timeout_ms);
}

static bool is_sticky(const struct worker_context *context, const struct cluster_share *share)
{
	return strcmp(context->self->role, "php") == 0 && changes_count(share);
}

/* `told`: `hear-changes` keeps the mount's cache right. */
static int mount_share(const struct worker_context *context, const struct cluster_share *share,
		       struct in_addr address, const char *directory, bool told)
{
	char server[INET_ADDRSTRLEN], client[INET_ADDRSTRLEN], source[PATH_BYTES], data[512];
	unsigned long flags = MS_NOATIME | MS_NOSUID | MS_NODEV | MS_NOEXEC;
	int wait_ms = RETRY_FIRST_MS, tries = 0, minor = 2;

	if (is_mounted(directory)) {
		log_info("%s is mounted already", directory);
		return 0;
	}
	/* A forced unmount does not reach the mounts below the root, so their calls must time out. */
	const bool is_root = share->name[0] == '\0';
	const bool stays = is_sticky(context, share);
	/* PHP ignores the result of close(2), so write(2) itself must report a lack of room. */
	const bool waits = strcmp(context->self->role, "php") == 0;
	bool cached = strcmp(context->self->role, "web") != 0 && cache_is_active();
	if (strcmp(context->self->role, "web") == 0)
		flags |= MS_RDONLY | MS_NOSYMFOLLOW;
	inet_ntop(AF_INET, &address, server, sizeof(server));
	inet_ntop(AF_INET, &context->self->address.address, client, sizeof(client));
	snprintf(source, sizeof(source), "%s:/%s", server, share->name);
	/*
	 * nosharecache: a long download keeps the mount of a suspended site alive. The next mount
	 * must not get its cached files, which a restore has replaced.
	 *
	 * lookupcache=pos: a file that another node has just made is found at once, where the
	 * default remembers for as long as actimeo says that it was not there. A visitor who stays
	 * with one node sees what he has made all the same.
	 *
	 * actimeo=2: so old may be what the client knows of a file, where the default is up to a
	 * minute. A change of a site's code is to be seen on all nodes within 5 s (php.ini). Who is
	 * told of changes need not ask (changes/changes.h), nor whenever a directory is
	 * listed (nocto; a file that is opened is asked for in any case). Half an hour bounds
	 * the age of a file that was in use when the node had to forget its cache (forget.h).
	 *
	 * timeo, retrans: their product, 15 s, is how long the kernel keeps a connection that is
	 * not answered (TCP_USER_TIMEOUT, net/sunrpc/xprtsock.c). A takeover has to be over by
	 * then: a connection of before it is replaced in the moment of the announcement (moved.h),
	 * but one that the kernel is already making anew asks again after 1, 3 and 7 s only.
	 */
	for (;;) {
		snprintf(data, sizeof(data),
			 "vers=4.%d,proto=tcp,port=%d,%s,timeo=50,retrans=2,rsize=1048576,"
			 "wsize=1048576,lookupcache=%s,%s,sec=sys,addr=%s,clientaddr=%s%s%s%s",
			 minor, NFS_PORT, is_root ? "soft" : "hard", stays ? "all" : "pos",
			 told ? "actimeo=1800,nocto" : "actimeo=2", server, client,
			 cached ? ",fsc" : "", waits ? ",write=wait" : "",
			 flags & MS_RDONLY ? ",nosharecache" : "");
		const struct mounting there = {source, directory, data, flags};
		/* mount(2) itself takes many seconds to notice that nobody listens there, or that
		 * somebody now does. */
		const bool heard = knock(address, NFS_PORT, CONNECT_TIMEOUT_MS) == 0;
		if (heard && mount_within(&there, MOUNT_TIMEOUT_MS) == 0) {
			log_info("%s is mounted on %s%s", source, directory,
				 cached ? ", with client cache" : "");
			return 0;
		}
		/* The kernel shares its client among mounts of one version, also one that is stuck
		 * (stuck.h) and that something still holds. */
		if (heard && errno == ETIMEDOUT)
			minor = minor == 2 ? 1 : 2;
		if (!may_pass(errno)) {
			log_warn("mount %s on %s", source, directory);
			return 1;
		}
		if (tries++ % LOG_EVERY_TRIES == 0)
			log_warn("mount %s: trying on", source);
		clock_sleep_ms((uint64_t)wait_ms);
		wait_ms = wait_ms * 2 > RETRY_MAX_MS ? RETRY_MAX_MS : wait_ms * 2;
	}
}

static int umount_share(const char *directory)
{
	/*
	 * Asked politely first: what was written reaches the server. Then by force, which ends
	 * requests that a dead server will never answer. At last it is only taken out of sight.
	 */
	static const struct {
		int flags, timeout_ms;
		const char *name;
	} steps[] = {
		{0, UMOUNT_TIMEOUT_MS, "unmount"},
		{MNT_FORCE, UMOUNT_FORCE_MS, "unmount by force"},
		{MNT_DETACH, UMOUNT_FORCE_MS, "detach"},
	};

	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		/* EINVAL: not mounted (any more). */
		if (umount_within(directory, steps[i].flags, steps[i].timeout_ms) == 0 ||
		    errno == EINVAL || errno == ENOENT)
			return 0;
		log_warn("%s %s", steps[i].name, directory);
	}
	return 1;
}

/*
 * The server has come up, here or elsewhere. The sooner each client shows itself, the sooner all of
 * them have claimed back their locks, and new ones are given.
 *
 * It says so four times within a tenth of a second, lest that gets lost. To follow each would take
 * the processor from the very work that all wait for.
 */
static void server_announced(struct server_probe *probe, struct in_addr server, uint64_t *last_ms,
			     struct silence *silence)
{
	if (loop_now_ms() < *last_ms + REPEATED_MS)
		return;
	*last_ms = loop_now_ms();
	silence_announced(silence, *last_ms);
	if (moved_cut(server, NFS_PORT) > 0)
		log_info("%s has moved: connecting anew", inet_ntoa(server));
	if (*last_ms - silence->heard_ms > OVERDUE_MS)
		moved_tickle(server, NFS_PORT);
	if (server_probe_ask(probe))
		log_info("%s is announced: asking anew", inet_ntoa(server));
}

struct mounted {
	const char *directory, *sign;
	bool read_only;
	uint32_t lease_ms; /* of the server */
	uint32_t silence_ms;
	int pin;				 /* keeps it from being unmounted */
	char lock[PATH_BYTES + INET_ADDRSTRLEN]; /* of watcher.h; "": it always watches */
};

static void set_sign(const struct mounted *mounted, bool away)
{
	int fd = -1;

	if (away)
		fd = open(mounted->sign, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	if (away ? fd < 0 : unlink(mounted->sign) < 0 && errno != ENOENT)
		log_warn("%s %s", away ? "make" : "remove", mounted->sign);
	if (fd >= 0)
		close(fd);
}

static void say_silent(const struct mounted *mounted)
{
	log_warnx("%s: its server does not answer", mounted->directory);
	worker_status("the server does not answer");
	set_sign(mounted, true);
}

/*
 * Who waits for the server is told that there is none, on a web node: a web server that waits for
 * one site serves no other. Nothing can be lost, for nothing is written there.
 */
static void let_go(const struct mounted *mounted)
{
	if (mounted->read_only && mounted->pin >= 0)
		umount_within(mounted->directory, MNT_FORCE, UMOUNT_FORCE_MS);
}

/*
 * While another process watches the server. That one cannot remount this share, so a late answer to
 * our own rare probe ends the wait too. True: told to stop.
 */
static bool stand_by(const char *lock, int watcher, struct server_probe *probe, int signals)
{
	while (watcher >= 0) {
		struct pollfd wait[] = {
			{signals, POLLIN, 0}, {probe->answers, POLLIN, 0}, {watcher, POLLIN, 0}};
		if (poll(wait, 3, SERVER_PROBE_RARE_MS + STANDBY_PATIENCE_MS) <= 0 ||
		    wait[0].revents || (wait[1].revents && server_probe_hear(probe) <= 0)) {
			close(watcher);
			return wait[0].revents;
		}
		if (wait[2].revents) {
			close(watcher);
			watcher = watcher_elect(lock);
		}
	}
	return false;
}

/* Until told to stop. When the server's answers stay away, that is said, once. False: it has to be
 * mounted anew. */
static bool hold(const struct mounted *mounted, struct in_addr own, struct in_addr server,
		 struct server_probe *probe, int signals)
{
	bool silent = false, stuck = false;
	struct stuck requests = {0};
	uint64_t announced_ms = 0;
	struct silence silence = {loop_now_ms(), loop_now_ms(), mounted->silence_ms};
	const int arp = moved_listen(own);

	if (probe->interval_ms == SERVER_PROBE_RARE_MS) /* nobody may have heard the last one */
		server_announced(probe, server, &announced_ms, &silence);
	while (!stuck) {
		struct pollfd wait[3] = {
			{.fd = signals, .events = POLLIN},
			{.fd = probe->child > 0 ? probe->answers : -1, .events = POLLIN},
			{.fd = arp, .events = POLLIN}};
		const uint64_t quiet_ms = loop_now_ms() - silence.since_ms;
		const int left_ms = silent ? SERVER_PROBE_INTERVAL_MS
				    : quiet_ms < silence.limit_ms
					    ? (int)(silence.limit_ms - quiet_ms)
					    : 0;
		int ready = poll(wait, 3, probe->child < 0 ? -1 : left_ms);
		if (ready < 0 && errno != EINTR)
			break;
		if (ready < 0)
			continue;
		if (wait[0].revents != 0)
			break;
		if (ready == 0) {
			if (!silent)
				say_silent(mounted);
			silent = true;
			let_go(mounted);
			stuck = stuck_look(&requests, mounted->directory, server,
					   SERVER_PROBE_INTERVAL_MS, mounted->lease_ms);
		}
		const int heard = wait[1].revents != 0 ? server_probe_hear(probe) : 0;
		if (heard < 0)
			break;
		if (heard > 0)
			silence.heard_ms = silence.since_ms = probe->heard_ms;
		if (heard > 0 && silent) {
			log_info("%s: its server answers again", mounted->directory);
			worker_status("mounted");
			set_sign(mounted, false);
			silent = false;
			requests = (struct stuck){0};
		}
		if (wait[2].revents != 0 && moved_announced(arp, server))
			server_announced(probe, server, &announced_ms, &silence);
	}
	if (arp >= 0)
		close(arp);
	if (stuck)
		log_warnx("%s: its server answers, but not this mount: mounting anew",
			  mounted->directory);
	return !stuck;
}

static bool watch(struct mounted *mounted, struct in_addr own, struct in_addr server, int signals)
{
	struct server_probe probe;

	const int watcher = mounted->lock[0] ? watcher_elect(mounted->lock) : -1;
	server_probe_start(&probe, mounted->directory, watcher >= 0);
	mounted->pin = open(mounted->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	set_sign(mounted, false);
	worker_ready();
	const bool told = stand_by(mounted->lock, watcher, &probe, signals) ||
			  hold(mounted, own, server, &probe, signals);
	set_sign(mounted, true);
	if (mounted->pin >= 0)
		close(mounted->pin);
	server_probe_stop(&probe);
	return told;
}

static int serve(const struct worker_context *context, const struct cluster_share *share,
		 const char *base, const char *name)
{
	char directory[PATH_BYTES], sign[PATH_BYTES + 16];
	const struct in_addr address =
		cluster_share_address(context->cluster, share, context->self)->address.address;
	snprintf(directory, sizeof(directory), "%s/%s", base, name);
	snprintf(sign, sizeof(sign), "%s/.%s.away", base, name);
	struct mounted mounted = {directory,
				  sign,
				  strcmp(context->self->role, "web") == 0,
				  context->cluster->timers.nfs_lease,
				  silence_limit_ms(context->cluster->timers.lease),
				  -1,
				  ""};
	if (!mounted.read_only && site_can_rest(share))
		snprintf(mounted.lock, sizeof(mounted.lock), "%s/.watcher-%s", base,
			 inet_ntoa(address));
	if ((mkdir(base, 0755) < 0 && errno != EEXIST) ||
	    (mkdir(directory, 0755) < 0 && errno != EEXIST)) {
		log_warn("make directory %s", directory);
		return 1;
	}
	set_sign(&mounted, true);
	/* Until it is mounted, SIGTERM just ends this process, wherever it waits. */
	const int stale = is_sticky(context, share) ? forget_listen(name) : -1;
	int result = mount_share(context, share, address, directory, stale >= 0);
	int signals = worker_stop_signals();
	if (result != 0)
		return result;
	const pid_t forgetter = stale >= 0 ? forget_start(stale, directory) : 0;
	const bool told =
		signals < 0 || watch(&mounted, context->self->address.address, address, signals);
	if (forgetter)
		forget_stop(forgetter, name);
	result = umount_share(directory) != 0 || !told;
	if (site_can_rest(share)) {
		rmdir(directory);
		set_sign(&mounted, false);
	}
	return result;
}

int share_worker(int argc, char **argv)
{
	struct worker_context context;
	const char *base = argc > 2 ? argv[2] : "/srv";

	if (argc < 2 || argc > 3 || base[0] != '/' || strlen(base) > PATH_BYTES - NAME_BYTES - 2)
		return worker_usage("usage: share NAME [DIRECTORY]");
	worker_load_only(&context, argv[1][0] == '.' ? NULL : argv[1]);
	const struct cluster_share *share =
		strcmp(argv[1], CERTIFICATES) == 0 ? context.cluster->certificates
		: strcmp(argv[1], SSH_KEYS) == 0   ? context.cluster->ssh
						   : cluster_find_share(context.cluster, argv[1]);
	if (share == NULL || share->address == NULL)
		return worker_usage("found \"%s\", expected a [site …] of the cluster file",
				    argv[1]);
	return serve(&context, share, base, share->name);
}

int share_root_worker(int argc, char **argv)
{
	struct worker_context context;
	char name[sizeof(SITES_AT) + NAME_BYTES];

	worker_load_only(&context, NULL);
	const struct cluster_share root = {
		.address = worker_address(&context, argc == 2 ? argv[1] : "")};
	if (!root.address)
		return 2;
	snprintf(name, sizeof(name), SITES_AT "%s", root.address->name);
	return serve(&context, &root, "/srv", name);
}
