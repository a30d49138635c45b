/* The php node's side. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/stat.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/nfs/changes/changes.h"
#include "services/nfs/nfsd/members.h"
#include "services/web/lighttpd/feature.h"
#include "src/base/deadline.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/site/site.h"
#include "src/worker/worker.h"

#define TELLERS_MAX   8
#define HEARD_BYTES   65536
#define AGAIN_MS      1000
#define UNTOLD_MS     2000 /* so old may what is known be, as with actimeo=2: two beats */
#define IDLE_MS	      5000 /* who has had nothing to ask for for so long ends */
#define LISTING_MS    1000
#define LISTING_SHARE 10
#define DOUBT_MS      30000 /* for so long, a name that was not looked for may be missing */
#define BOOTING_MS    6000  /* more than a try that times out, and the next one */

#define EXIT_MISLED 3 /* of an asker: the site's cache is wrong, and must be dropped */

struct teller {
	struct cluster_node node;
	size_t index; /* of the node */
	int fd;	      /* -1: none */
	bool told;
	uint64_t until_ms; /* without a connection: the next try; else it has to be heard by then */
	/* It was dead, and its port has been closed since: so it changes nothing yet. */
	uint64_t booting_until_ms;
	char heard[HEARD_BYTES];
	size_t bytes;
	char stamp[CHANGES_STAMP_BYTES]; /* of the next path; "": none */
};

/* Who asks the server of a share may wait for it: so each share has a process of its own, while there is
 * something to ask for. */
struct asker {
	pid_t pid;    /* 0: none */
	int paths[2]; /* the pipe that it reads; 0: there was nothing yet */
};

struct hearer {
	struct worker_context context;
	const char *directory;
	struct teller teller[TELLERS_MAX];
	size_t count;
	struct asker asker[CLUSTER_SHARES_MAX];
	int signals;
	int members; /* -1: nobody is known to be dead */
	bool dead[CLUSTER_NODES_MAX];
	bool missed;				    /* a change, perhaps, since all was forgotten */
	bool stale[CLUSTER_SHARES_MAX], some_stale; /* the same for one site */
	uint64_t forgot_ms;
	char said[256];
};

/* ---- what has changed */

static const char *next_of(const char *path)
{
	return path + strlen(path) + 1;
}

/* Only for the attributes: what this node has not written yet is not waited for. */
static void ask_server(const char *path)
{
	struct statx known;

	syscall(SYS_statx, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC, STATX_MODE,
		&known);
}

/*
 * Whether the cache denies a name that its directory lists. Linux notes the directory's version only
 * after the server has denied the name (nfs_atomic_open()). If the process is delayed there, that can be
 * the version which has the name, and the name stays missing until the directory changes again.
 */
static bool is_wrongly_missing(const char *path)
{
	const char *slash = strrchr(path, '/');
	char parent[PIPE_BUF], stamp[CHANGES_STAMP_BYTES];

	if (!slash)
		return false;
	snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
	ask_server(parent); /* usually the file was just deleted */
	FOR_EACH_ENTRY (entry, opendir(parent))
		if (strcmp(entry.name, slash + 1) == 0)
			return changes_stamp(AT_FDCWD, path, stamp) < 0 && errno == ENOENT;
	return false;
}

/*
 * Returns the time by which the site's cache must be dropped; 0: it need not.
 *
 * A site with a huge directory must not make its node list it for each file that comes and goes.
 * The listings of one asker get a second, and a tenth of the time from then on.
 */
static uint64_t check_missing(const char *path)
{
	static uint64_t paid_ms; /* when the past listings are paid for */
	const uint64_t begun_ms = loop_now_ms();

	if (paid_ms > begun_ms + LISTING_SHARE * LISTING_MS)
		return begun_ms + DOUBT_MS;
	const bool wrong = is_wrongly_missing(path);
	paid_ms = MAX(paid_ms, begun_ms) + LISTING_SHARE * (loop_now_ms() - begun_ms);
	return wrong ? begun_ms : 0;
}

/* A record is a stamp, a space and a path. Returns as check_missing(). */
static uint64_t revalidate(const char *record)
{
	const size_t length = strcspn(record, " ");
	const char *path = record + length + (record[length] != '\0');
	char cached[CHANGES_STAMP_BYTES];

	if (length > 0 && changes_stamp(AT_FDCWD, path, cached) < 0 && errno == ENOENT)
		return check_missing(path);
	if (length == 0 || strlen(cached) != length || memcmp(cached, record, length) != 0)
		ask_server(path);
	return 0;
}

/* Each record is written at once, and so read whole, but for the last one that there is room for. */
[[noreturn]] static void ask(int paths)
{
	static char heard[HEARD_BYTES];
	struct pollfd wait = {.fd = paths, .events = POLLIN};
	size_t bytes = 0;
	uint64_t drop_ms = 0;

	while (((!drop_ms || loop_now_ms() < drop_ms) && poll(&wait, 1, IDLE_MS) > 0) ||
	       bytes > 0) {
		const ssize_t count = read(paths, heard + bytes, sizeof(heard) - bytes);
		if (count <= 0)
			break;
		bytes += (size_t)count;
		const char *path = heard, *const end = memrchr(heard, '\0', bytes);
		for (; end && path <= end; path = next_of(path))
			drop_ms = earlier(drop_ms, revalidate(path));
		bytes -= (size_t)(path - heard);
		memmove(heard, path, bytes);
	}
	_exit(drop_ms ? EXIT_MISLED : 0);
}

/* As the user of the share, who may look everywhere in it. */
static void begin_asking(const struct hearer *h, struct asker *asker,
			 const struct cluster_share *share)
{
	asker->pid = fork();
	if (asker->pid < 0)
		fatal("fork");
	if (asker->pid > 0)
		return;
	if (chdir(h->directory) < 0 || setgid(share->user) < 0 || setuid(share->user) < 0)
		fatal("become user %u", share->user);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* a change of user undoes it */
	ask(asker->paths[0]);
}

static bool is_mounted(const struct cluster_share *share)
{
	const struct sockaddr_un address = changes_forget_address(share->name);

	return access(address.sun_path, F_OK) == 0;
}

/* False: the record does not fit. */
static bool pass_on(struct hearer *h, const struct cluster_share *share, const char *stamp,
		    const char *path)
{
	struct asker *asker = &h->asker[share - h->context.cluster->share];
	char record[PIPE_BUF];
	const size_t bytes = (size_t)snprintf(record, sizeof(record), "%s %s", stamp, path) + 1;

	if (asker->paths[0] == 0 && pipe2(asker->paths, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("pipe");
	if (asker->pid == 0)
		begin_asking(h, asker, share);
	return bytes <= sizeof(record) && write(asker->paths[1], record, bytes) == (ssize_t)bytes;
}

/* A name that is in use is not forgotten. That is always so for the mount, and often for the way to the site's pages. */
static void forget_site(struct hearer *h, const struct cluster_share *share)
{
	const struct sockaddr_un to = changes_forget_address(share->name);
	char path[PATH_MAX];

	if (!is_mounted(share))
		return;
	/* A new socket each time: unread datagrams count against the sender. */
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (sendto(fd, "", 1, MSG_DONTWAIT, (const struct sockaddr *)&to, sizeof(to)) < 0 &&
	    errno != EAGAIN && errno != ENOENT && errno != ECONNREFUSED)
		fatal("send to %s", to.sun_path);
	close(fd);
	snprintf(path, sizeof(path), "%s%s/", share->name, web_site(share)->root);
	for (char *slash = NULL; (slash = strrchr(path, '/'));) {
		*slash = '\0';
		pass_on(h, share, "", path);
	}
}

static void forget(struct hearer *h)
{
	const struct cluster *cluster = h->context.cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		if (h->missed || h->stale[i])
			forget_site(h, &cluster->share[i]);
	memset(h->stale, 0, sizeof(h->stale));
	h->missed = h->some_stale = false;
	h->forgot_ms = loop_now_ms();
}

static void note_stale(struct hearer *h, const struct cluster_share *share)
{
	h->some_stale = h->stale[share - h->context.cluster->share] = true;
}

static void ask_for(struct hearer *h, const char *stamp, const char *path)
{
	char name[NAME_BYTES];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(path, "/"), path);
	const struct cluster_share *share = cluster_find_share(h->context.cluster, name);
	if (share && is_mounted(share) && !pass_on(h, share, stamp, path))
		note_stale(h, share);
}

static void take(struct hearer *h, struct teller *t, const char *record)
{
	const struct cluster *cluster = h->context.cluster;

	if (strncmp(record, CHANGES_STAMP, strlen(CHANGES_STAMP)) == 0) {
		snprintf(t->stamp, sizeof(t->stamp), "%s", record + strlen(CHANGES_STAMP));
		return;
	}
	if (strncmp(record, CHANGES_USER, strlen(CHANGES_USER)) == 0) {
		const unsigned long user = strtoul(record + strlen(CHANGES_USER), NULL, 10);
		for (size_t i = 0; i < cluster->share_count; i++)
			if (cluster->share[i].user == user && is_mounted(&cluster->share[i]))
				note_stale(h, &cluster->share[i]);
	} else {
		ask_for(h, t->stamp, record);
	}
	t->stamp[0] = '\0';
}

static bool has_paths(const struct asker *asker)
{
	return poll(&(struct pollfd){.fd = asker->paths[0], .events = POLLIN}, 1, 0) > 0;
}

static void release(struct asker *asker)
{
	close(asker->paths[0]);
	close(asker->paths[1]);
	*asker = (struct asker){0};
}

/* Sites change by a reload: a restart would cost all sites their cache. */
static void follow_signals(struct hearer *h, int wait_ms)
{
	if (worker_wait(&h->context, h->signals, wait_ms) == WORKER_STOP)
		exit(0);
	h->missed |= h->some_stale; /* the sites may have other numbers now */
	for (struct asker *asker = h->asker; asker < h->asker + CLUSTER_SHARES_MAX; asker++)
		if (asker->paths[0]) {
			h->missed |= has_paths(asker);
			release(asker);
		}
}

/* One that has ended may have left paths. One that has failed has left the cache wrong. */
static void reap(struct hearer *h)
{
	const struct cluster *cluster = h->context.cluster;
	pid_t pid;
	int status = 0;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		for (size_t i = 0; i < cluster->share_count; i++) {
			struct asker *asker = &h->asker[i];
			if (asker->pid != pid)
				continue;
			asker->pid = 0;
			if (status != 0)
				note_stale(h, &cluster->share[i]);
			if (has_paths(asker))
				begin_asking(h, asker, &cluster->share[i]);
			else
				release(asker);
		}
}

/* ---- the data nodes */

static void leave(struct teller *t)
{
	fd_drop(&t->fd);
	t->told = false;
	t->bytes = 0;
	t->stamp[0] = '\0';
	t->until_ms = loop_now_ms() + AGAIN_MS;
}

static void try(struct teller *t)
{
	const struct sockaddr_in to = socket_address(t->node.address.address.s_addr, CHANGES_PORT);

	t->fd = socket_reserved(htonl(INADDR_ANY), SOCK_NONBLOCK);
	if (t->fd < 0)
		fatal("socket with a port of root's");
	t->until_ms = loop_now_ms() + UNTOLD_MS;
	if (connect(t->fd, (const struct sockaddr *)&to, sizeof(to)) < 0 && errno != EINPROGRESS)
		leave(t);
}

static bool is_booting(const struct teller *t)
{
	return loop_now_ms() < t->booting_until_ms;
}

static void hear(struct hearer *h, struct teller *t)
{
	const ssize_t count = recv(t->fd, t->heard + t->bytes, sizeof(t->heard) - t->bytes, 0);

	if (count < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (count < 0 && errno == ECONNREFUSED && is_booting(t))
		t->booting_until_ms = loop_now_ms() + BOOTING_MS;
	if (count <= 0) {
		leave(t);
		return;
	}
	t->bytes += (size_t)count;
	const char *start = t->heard, *last = memrchr(t->heard, '\0', t->bytes);
	if (!last && t->bytes == sizeof(t->heard)) {
		log_warnx("%s tells no paths", t->node.name);
		leave(t);
	}
	if (!last)
		return;
	if (!t->told && (!is_booting(t) || strcmp(start, CHANGES_SINCE_START) != 0))
		h->missed = true;
	t->booting_until_ms = 0;
	t->told = true;
	t->until_ms = loop_now_ms() + UNTOLD_MS;
	for (; start <= last; start = next_of(start))
		take(h, t, start);
	t->bytes -= (size_t)(last + 1 - t->heard);
	memmove(t->heard, last + 1, t->bytes);
}

static void say(struct hearer *h)
{
	char text[256] = "changes are told by";
	size_t told = 0;

	for (size_t i = 0; i < h->count; i++) {
		if (!h->teller[i].told)
			continue;
		told++;
		snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s",
			 h->teller[i].node.name);
	}
	if (told == 0)
		strcpy(text, "no data node tells what changes");
	if (strcmp(text, h->said) != 0)
		worker_status("%s", text);
	strcpy(h->said, text);
}

/* Changes are missed before a data node tells, in its last moment, and all the while that it lives
 * and tells nothing: it is of an older release, say, or a firewall is in the way. */
static void follow(struct hearer *h, struct teller *t, bool readable, uint64_t looked_ms)
{
	const bool told = t->told;

	if (readable)
		hear(h, t);
	else if (looked_ms >= t->until_ms && t->fd >= 0)
		leave(t);
	else if (looked_ms >= t->until_ms)
		try(t);
	if (t->told != told)
		log_info("%s %s what changes", t->node.name, t->told ? "tells" : "no longer tells");
	if (!t->told && h->dead[t->index])
		t->booting_until_ms = loop_now_ms() + BOOTING_MS;
	if (!t->told && (told || !is_booting(t)))
		h->missed = true;
}

static void follow_members(struct hearer *h)
{
	if (members_read(h->members, h->context.cluster, h->dead) < 0)
		fatalx("the supervising process hung up");
}

static void turn(struct hearer *h)
{
	struct pollfd wait[2 + TELLERS_MAX] = {{.fd = h->members, .events = POLLIN},
					       {.fd = h->signals, .events = POLLIN}};
	const uint64_t now_ms = loop_now_ms();
	uint64_t due_ms = (h->missed || h->some_stale ? h->forgot_ms : now_ms) + UNTOLD_MS;

	for (size_t i = 0; i < h->count; i++) {
		wait[2 + i] = (struct pollfd){.fd = h->teller[i].fd, .events = POLLIN};
		due_ms = MIN(due_ms, h->teller[i].until_ms);
	}
	if (poll(wait, 2 + h->count, (int)(MAX(due_ms, now_ms) - now_ms)) < 0)
		fatal("poll");
	if (wait[0].revents)
		follow_members(h);
	if (wait[1].revents)
		follow_signals(h, 0);
	for (size_t i = 0; i < h->count; i++)
		follow(h, &h->teller[i], wait[2 + i].revents != 0, now_ms);
	reap(h);
	if ((h->missed || h->some_stale) && loop_now_ms() - h->forgot_ms >= UNTOLD_MS)
		forget(h);
	say(h);
}

static bool is_needed(const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->share_count; i++)
		if (changes_count(&cluster->share[i]))
			return true;
	return false;
}

int changes_hear(const char *directory)
{
	static struct hearer h;

	h.directory = directory;
	h.signals = worker_signals();
	if (h.signals < 0)
		return 1;
	worker_load(&h.context);
	if (strcmp(h.context.self->role, "php") != 0)
		return 69;
	if (mkdir(CHANGES_HEARD, 0700) < 0 && errno != EEXIST)
		fatal("make %s", CHANGES_HEARD);
	worker_ready();
	const struct cluster *cluster = h.context.cluster;
	for (size_t i = 0; i < cluster->node_count && h.count < TELLERS_MAX; i++)
		if (strcmp(cluster->node[i].role, "data") == 0)
			h.teller[h.count++] =
				(struct teller){.node = cluster->node[i], .index = i, .fd = -1};
	h.members = members_watch();
	for (;;) {
		while (is_needed(h.context.cluster))
			turn(&h);
		for (size_t i = 0; i < h.count; i++)
			leave(&h.teller[i]);
		fd_close(h.members, 0);
		h.said[0] = '\0';
		worker_status("no site has balance = sticky");
		follow_signals(&h, -1);
		h.members = members_watch();
	}
}
