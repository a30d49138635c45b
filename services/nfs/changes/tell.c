/* The data node's side. The kernel tells of each change on the filesystem, by the handle of a
 * directory and a name in it (fanotify(7)). */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fanotify.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/nfs/changes/changes.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/config/cluster.h"
#include "src/worker/worker.h"

#define CLIENTS_MAX   CLUSTER_NODES_MAX
#define EVENTS_BYTES  65536
#define OUT_BYTES     65536
#define PATIENCE_S    1	 /* with a client that takes nothing; then it has to begin anew */
#define REST_MS	      50 /* meanwhile the kernel makes one of many changes of a file */
#define HANDLE_BYTES  128
#define BACKLOG_MS    30000
#define BACKLOG_BYTES 16384

#define OF_NAMES (FAN_CREATE | FAN_DELETE | FAN_MOVED_FROM | FAN_MOVED_TO)
#define OF_FILES (FAN_MODIFY | FAN_ATTRIB)

/* A file or directory that an event has named by its handle. */
struct place {
	unsigned char handle[HANDLE_BYTES];
	size_t handle_bytes; /* 0: none */
	int fd;		     /* -1: none */
	char path[PATH_MAX]; /* below the sites' directory; "": unknown or too long */
	bool names_told;     /* each path may cost each php node a request to the file server */
};

struct teller {
	struct worker_context context;
	const char *directory;
	int root, listener;
	int events;		     /* -1 while nobody hears: then a change costs nothing */
	int client[CLIENTS_MAX];     /* -1: a free place */
	char out[OUT_BYTES];	     /* to be sent to all */
	size_t out_bytes, last;	     /* … of which the last path begins here */
	uint64_t beat_ms;	     /* when the next one is due */
	char backlog[BACKLOG_BYTES]; /* all paths since the start */
	size_t backlog_bytes;
	uint64_t backlog_until_ms;
	struct place folder; /* the last one of this turn */
};

static void drop(int *fd)
{
	close(*fd);
	*fd = -1;
}

static void send_to(int *client, const char *bytes, size_t count)
{
	if (*client >= 0 && send(*client, bytes, count, MSG_NOSIGNAL) != (ssize_t)count)
		drop(client);
}

static void flush(struct teller *t)
{
	for (size_t i = 0; t->out_bytes > 0 && i < CLIENTS_MAX; i++)
		send_to(&t->client[i], t->out, t->out_bytes);
	if (t->backlog_bytes + t->out_bytes > sizeof(t->backlog)) {
		t->backlog_until_ms = 0;
	} else {
		memcpy(t->backlog + t->backlog_bytes, t->out, t->out_bytes);
		t->backlog_bytes += t->out_bytes;
	}
	t->out_bytes = t->last = 0;
}

static void put(struct teller *t, const char *kind, const char *text)
{
	const size_t bytes = strlen(kind) + strlen(text) + 1;

	if (t->out_bytes + bytes > sizeof(t->out))
		flush(t);
	t->last = t->out_bytes;
	t->out_bytes += (size_t)snprintf(t->out + t->last, bytes, "%s%s", kind, text) + 1;
}

static void tell_user(struct teller *t, const struct place *place)
{
	struct stat status;
	char user[32];

	if (fstat(place->fd, &status) < 0 || status.st_nlink == 0)
		return;
	snprintf(user, sizeof(user), CHANGES_USER "%u", status.st_uid);
	if (t->out_bytes == 0 || strcmp(t->out + t->last, user) != 0)
		put(t, "", user);
}

/* An empty name stands for the place itself. */
static void tell(struct teller *t, const struct place *place, const char *name)
{
	char path[PATH_MAX + NAME_MAX + 1], stamp[CHANGES_STAMP_BYTES];

	if (!place->path[0]) {
		tell_user(t, place);
		return;
	}
	snprintf(path, sizeof(path), "%s%s%s", place->path, name[0] ? "/" : "", name);
	if (t->out_bytes > 0 && strcmp(t->out + t->last, path) == 0)
		return;
	if (changes_stamp(place->fd, name, stamp) == 0)
		put(t, CHANGES_STAMP, stamp);
	else if (errno == ENOENT)
		return; /* its directory has changed too */
	put(t, "", path);
}

static void leave_place(struct place *place)
{
	if (place->fd >= 0)
		drop(&place->fd);
	place->handle_bytes = 0;
}

/*
 * False: it is gone, or belongs to no site. The latter has a name with a dot.
 *
 * The kernel knows no path of a file that a client has opened by its handle, after a takeover or
 * when the name was evicted.
 */
static bool find(const struct teller *t, struct place *place, const struct file_handle *handle)
{
	const size_t bytes = sizeof(*handle) + handle->handle_bytes, top = strlen(t->directory);
	char link[64], path[PATH_MAX];

	if (bytes == place->handle_bytes && memcmp(place->handle, handle, bytes) == 0)
		return place->fd >= 0;
	leave_place(place);
	place->path[0] = '\0';
	place->names_told = false;
	place->handle_bytes = bytes <= sizeof(place->handle) ? bytes : 0;
	memcpy(place->handle, handle, place->handle_bytes);
	place->fd = (int)syscall(SYS_open_by_handle_at, t->root, handle, O_PATH | O_CLOEXEC);
	if (place->fd < 0)
		return false;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", place->fd);
	const ssize_t count = readlink(link, path, sizeof(path) - 1);
	if (count < (ssize_t)top || memcmp(path, t->directory, top) != 0)
		return true;
	path[count] = '\0';
	if (path[top] != '/' || path[top + 1] == '.')
		drop(&place->fd);
	else
		snprintf(place->path, sizeof(place->path), "%s", path + top + 1);
	return place->fd >= 0;
}

static void take_named(struct teller *t, uint64_t mask, const struct file_handle *handle)
{
	const char *name = (const char *)handle->f_handle + handle->handle_bytes;

	if (!find(t, &t->folder, handle))
		return;
	if ((mask & OF_NAMES) && !t->folder.names_told) {
		tell(t, &t->folder, "");
		t->folder.names_told = true;
	}
	/* A new name too: a php node may have cached that it is missing. */
	if (mask & (OF_FILES | FAN_CREATE | FAN_MOVED_TO))
		tell(t, &t->folder, strcmp(name, ".") == 0 ? "" : name);
	/* The paths that were just told of its files may have led nowhere. */
	if ((mask & FAN_MOVED_TO) && (mask & FAN_ONDIR))
		tell_user(t, &t->folder);
}

static void take_nameless(struct teller *t, const struct file_handle *handle)
{
	struct place file = {.fd = -1};
	struct stat status;

	if (find(t, &file, handle) && fstat(file.fd, &status) == 0 && status.st_nlink > 0)
		tell(t, &file, "");
	leave_place(&file);
}

static void take(struct teller *t, const struct fanotify_event_metadata *event, const char *start)
{
	const char *const end = start + event->event_len;
	const struct file_handle *named = NULL, *nameless = NULL;

	for (const char *at = start + event->metadata_len;
	     at + sizeof(struct fanotify_event_info_fid) < end;) {
		const struct fanotify_event_info_fid *info = (const void *)at;
		if (info->hdr.info_type == FAN_EVENT_INFO_TYPE_DFID_NAME)
			named = (const void *)info->handle;
		if (info->hdr.info_type == FAN_EVENT_INFO_TYPE_FID)
			nameless = (const void *)info->handle;
		at += info->hdr.len;
	}
	/* To look for a deleted file would cost a cluster lock. Its directory has changed too. */
	if (event->mask & FAN_DELETE_SELF)
		return;
	if (named)
		take_named(t, event->mask, named);
	else if (nameless)
		take_nameless(t, nameless);
}

/* The kernel's queue has overflowed. A php node that must connect again forgets what it knows. */
static void report_gap(struct teller *t)
{
	log_warnx("too many changes at once: the php nodes revalidate all files");
	t->backlog_until_ms = 0;
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (t->client[i] >= 0)
			drop(&t->client[i]);
}

/* Returns whether there was so much that more may be left. */
static bool read_events(struct teller *t)
{
	static alignas(struct fanotify_event_metadata) char buffer[EVENTS_BYTES];
	const ssize_t bytes = read(t->events, buffer, sizeof(buffer));

	if (bytes < 0 && errno != EAGAIN && errno != EINTR)
		fatal("read what changes");
	if (bytes <= 0)
		return false;
	struct fanotify_event_metadata event;
	for (size_t at = 0; at + sizeof(event) <= (size_t)bytes; at += event.event_len) {
		/* The kernel aligns an event to 4 bytes only. */
		memcpy(&event, buffer + at, sizeof(event));
		if (event.vers != FANOTIFY_METADATA_VERSION)
			fatalx("the kernel tells of changes in form %u, expected %u", event.vers,
			       FANOTIFY_METADATA_VERSION);
		if (event.event_len < sizeof(event) || event.event_len > (size_t)bytes - at)
			break;
		if (event.mask & FAN_Q_OVERFLOW)
			report_gap(t);
		take(t, &event, buffer + at);
	}
	return bytes > EVENTS_BYTES / 2;
}

static void watch(struct teller *t)
{
	t->events = (int)syscall(SYS_fanotify_init,
				 FAN_CLASS_NOTIF | FAN_REPORT_FID | FAN_REPORT_DFID_NAME |
					 FAN_CLOEXEC | FAN_NONBLOCK,
				 O_RDONLY);
	if (t->events < 0 ||
	    syscall(SYS_fanotify_mark, t->events, FAN_MARK_ADD | FAN_MARK_FILESYSTEM,
		    (uint64_t)(OF_NAMES | OF_FILES | FAN_DELETE_SELF | FAN_ONDIR), AT_FDCWD,
		    t->directory) < 0)
		fatal("watch %s", t->directory);
}

/* As the file server has it: a node, from a port that only root gets. */
static bool may_hear(const struct teller *t, const struct sockaddr_in *from)
{
	const struct cluster *cluster = t->context.cluster;

	for (size_t i = 0; i < cluster->node_count; i++)
		if (cluster->node[i].address.address.s_addr == from->sin_addr.s_addr)
			return ntohs(from->sin_port) < IPPORT_RESERVED;
	return false;
}

static void welcome(struct teller *t)
{
	struct sockaddr_in from = {0};
	socklen_t bytes = sizeof(from);
	const struct timeval patience = {.tv_sec = PATIENCE_S};
	const int fd = accept4(t->listener, (struct sockaddr *)&from, &bytes, SOCK_CLOEXEC);

	if (fd < 0)
		return;
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	for (size_t i = 0; may_hear(t, &from) && i < CLIENTS_MAX; i++) {
		if (t->client[i] >= 0)
			continue;
		if (t->events < 0)
			watch(t);
		t->client[i] = fd;
		if (loop_now_ms() < t->backlog_until_ms)
			send_to(&t->client[i], t->backlog, t->backlog_bytes);
		send_to(&t->client[i], "", 1);
		return;
	}
	close(fd);
}

static void listen_here(struct teller *t)
{
	t->listener = socket_listen_tcp(t->context.self->address.address.s_addr, CHANGES_PORT,
					CLIENTS_MAX);
	if (t->listener < 0)
		fatal("listen at port %d", CHANGES_PORT);
}

static bool somebody_hears(const struct teller *t)
{
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (t->client[i] >= 0)
			return true;
	return false;
}

/* Returns how long it is until the next one; -1: there will be none. */
static int beat(struct teller *t)
{
	const uint64_t now_ms = loop_now_ms();

	if (now_ms >= t->beat_ms) {
		for (size_t i = 0; i < CLIENTS_MAX; i++)
			send_to(&t->client[i], "", 1);
		t->beat_ms = now_ms + CHANGES_BEAT_MS;
	}
	if (t->events >= 0 && !somebody_hears(t) && now_ms >= t->backlog_until_ms)
		drop(&t->events);
	return t->events < 0 ? -1 : (int)(t->beat_ms - now_ms);
}

static void turn(struct teller *t)
{
	const int timeout_ms = beat(t);
	struct pollfd wait[2 + CLIENTS_MAX] = {{.fd = t->events, .events = POLLIN},
					       {.fd = t->listener, .events = POLLIN}};

	for (size_t i = 0; i < CLIENTS_MAX; i++)
		wait[2 + i] = (struct pollfd){.fd = t->client[i], .events = POLLIN};
	if (poll(wait, 2 + CLIENTS_MAX, timeout_ms) <= 0)
		return;
	/* They say nothing: it is the end. */
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (wait[2 + i].revents)
			drop(&t->client[i]);
	if (wait[1].revents)
		welcome(t);
	if (!wait[0].revents)
		return;
	poll(NULL, 0, REST_MS);
	for (bool more = true; more; flush(t)) {
		more = read_events(t);
		leave_place(&t->folder);
	}
}

int changes_tell(const char *directory)
{
	static struct teller t;

	t.directory = directory;
	t.folder.fd = -1;
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		t.client[i] = -1;
	worker_load_only(&t.context, NULL);
	t.root = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (t.root < 0)
		fatal("open %s", directory);
	watch(&t);
	strcpy(t.backlog, CHANGES_SINCE_START);
	t.backlog_bytes = sizeof(CHANGES_SINCE_START);
	t.backlog_until_ms = loop_now_ms() + BACKLOG_MS;
	listen_here(&t);
	worker_ready();
	for (;;)
		turn(&t);
}
