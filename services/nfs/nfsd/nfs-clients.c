/*
 * Who holds locks, on disk: the names of the clients that the kernel's nfsd of one service address
 * knows, so that after a restart, or on the other node, exactly these may reclaim what they held.
 *
 *   supervisor worker nfs-clients NAME [DATA]    records in DATA/.nfs/NAME/clients (DATA: /data)
 *
 * The part that nfsdcld(8) plays elsewhere, over the same pipe (linux/nfsd/cld.h,
 * fs/nfsd/nfs4recover.c): nfsdcld's database takes a dozen synchronous changes of the filesystem
 * for one client, and seconds for its first start; this takes one synchronous write.
 *
 * It runs on every data node, and waits until nfsd@NAME starts there: only then are the records
 * read.
 *
 * The namespace NAME must be there (netns@NAME). rpc_pipefs is mounted in a mount namespace of this
 * process alone and goes with it. The pipe comes and goes with nfsd's threads; the kernel waits for
 * its reader.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/nfsd/cld.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdalign.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#include "services/nfs/nfsd/feature.h"
#include "services/nfs/nfsd/grace.h"
#include "services/nfs/nfsd/members.h"
#include "services/nfs/nfsd/netns.h"
#include "services/nfs/nfsd/records.h"
#include "services/nfs/nfsd/rpcbind.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/replace.h"
#include "src/base/tree.h"
#include "src/kernel/kernel_file.h"
#include "src/worker/worker.h"

#define MOUNT_POINT	"/run/rpc_pipefs"
#define PIPE_DIRECTORY	MOUNT_POINT "/nfsd"
#define PIPE		PIPE_DIRECTORY "/cld"
#define VERSION		1 /* of the pipe's messages: later ones add Kerberos principals */
#define DIRECTORY_BYTES 256
#define CONTROL		"/proc/fs/nfsd" /* mounted for a moment only: see end_grace() */
#define BLOCK_BYTES	4096		/* what is read and written past the page cache */

struct server {
	struct records records;
	char directory[DIRECTORY_BYTES], path[DIRECTORY_BYTES + 16];
	int file;		  /* -1: nfsd is not running */
	int pipe;		  /* likewise */
	struct cld_msg *question; /* of the kernel; version 0: it was answered */
	struct grace grace;
	int members;	  /* -1: no grace period, or nobody tells */
	bool ended;	  /* by us: the kernel has been told */
	uint64_t read_ms; /* how long the reading took */
};

static int make_directory(const char *path)
{
	/* Root only: what lies there are clients' identities, and no client may reach it. */
	return tree_make(path, 0700) ? 0 : -1;
}

/* Moves length bytes at `at` to or from the file; -1 with errno, EIO at its end. */
static int transfer(int fd, uint8_t *bytes, size_t length, off_t at, bool write_it)
{
	for (size_t done = 0; done < length;) {
		ssize_t moved = write_it ? pwrite(fd, bytes + done, length - done, at + (off_t)done)
					 : pread(fd, bytes + done, length - done, at + (off_t)done);
		if (moved < 0 && errno == EINTR)
			continue;
		if (moved == 0)
			errno = EIO;
		if (moved <= 0)
			return -1;
		done += (size_t)moved;
	}
	return 0;
}

/* Under its own name only when whole and on disk. */
static int create_file(const char *path, const char *directory, uint8_t *image)
{
	const struct replace_options options = {.mode = 0600, .sync = true};

	records_make(image);
	if (replace_file(AT_FDCWD, path, image, RECORDS_BYTES, &options) == 0 &&
	    replace_sync_directory(directory) == 0)
		return 0;
	log_warn("write %s", path);
	return -1;
}

/*
 * Only once nfsd starts here: until then they are the other node's, and change. Past the page
 * cache: what the other node wrote through its own, ocfs2 would give this one only after having
 * written back all that its journal holds, a third of a second and more; blocks that are written in
 * place leave nothing in the journal.
 */
static int open_records(struct server *server)
{
	static alignas(BLOCK_BYTES) uint8_t image[RECORDS_BYTES];
	const char *path = server->path;
	const int how = O_RDWR | O_NOFOLLOW | O_CLOEXEC;

	if (access(path, F_OK) < 0 && errno == ENOENT &&
	    create_file(path, server->directory, image) < 0)
		return -1;
	server->file = open(path, how | O_DIRECT);
	if (server->file < 0 && errno == EINVAL)
		server->file = open(path, how); /* another filesystem */
	if (server->file < 0 || transfer(server->file, image, RECORDS_BYTES, 0, false) < 0) {
		log_warn("read %s", path);
		return -1;
	}
	if (!records_open(&server->records, image)) {
		log_warnx("%s: found something that is no file of clients' records", path);
		return -1;
	}
	return 0;
}

/*
 * Writes the changed slot, with its neighbours in the same block, which are on disk as they are
 * here. When it returns, it is on both nodes; and, but for who came back during the grace period,
 * on their disks for good. Those need not be yet: if both nodes lose power before the period is
 * over, all of the epoch before may reclaim again, and nobody else was given anything. grace_done()
 * sees to the rest.
 */
static int16_t store(struct server *server, int slot)
{
	const bool later = slot >= RECORDS_FIRST_CLIENT && server->records.recovering != 0;

	if (slot == RECORDS_UNCHANGED)
		return 0;
	if (slot == RECORDS_FULL) {
		log_warnx("%s: no room for one more client", server->path);
		return -ENOSPC;
	}
	off_t at = (off_t)slot * RECORDS_SLOT_BYTES / BLOCK_BYTES * BLOCK_BYTES;
	if (transfer(server->file, server->records.file + at, BLOCK_BYTES, at, true) == 0 &&
	    (later || fdatasync(server->file) == 0))
		return 0;
	log_warn("write %s", server->path);
	return -EIO;
}

/* Whoever came back is on disk for good before those who did not are forgotten. */
static int16_t grace_done(struct server *server)
{
	if (server->records.recovering != 0)
		log_info("grace period over after %llu ms",
			 (unsigned long long)(loop_now_ms() - server->grace.start_ms));
	if (fdatasync(server->file) < 0) {
		log_warn("fsync %s", server->path);
		return -EIO;
	}
	return store(server, records_grace_done(&server->records));
}

/*
 * The kernel waits for the answer to each question that was read, for ever, and says it only once.
 * So a question is read into a file of memory, which is there for the next process if this one is
 * killed before it has answered.
 */
static int keep_question(struct server *server, const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	void *kept = MAP_FAILED;

	if (fd >= 0 && ftruncate(fd, sizeof(*server->question)) == 0)
		kept = mmap(NULL, sizeof(*server->question), PROT_READ | PROT_WRITE, MAP_SHARED, fd,
			    0);
	if (kept == MAP_FAILED)
		log_warn("keep questions in %s", path);
	fd_close(fd, 0);
	server->question = kept;
	return kept == MAP_FAILED ? -1 : 0;
}

static int reply(struct server *server, const struct cld_msg *message)
{
	if (write(server->pipe, message, sizeof(*message)) == (ssize_t)sizeof(*message))
		return 0;
	if (errno == EINVAL)
		return 0; /* nobody waits for it: an earlier process had answered */
	log_warn("answer the kernel, command %d", message->cm_cmd);
	return -1;
}

/* Every client that may reclaim, in a message each; the kernel keeps the list until grace is over.
 */
static int16_t grace_start(struct server *server, const struct cld_msg *question)
{
	static struct cld_msg message;
	const uint64_t begin_ms = loop_now_ms();
	int16_t status = store(server, records_grace_start(&server->records));
	const uint64_t written_ms = loop_now_ms() - begin_ms;
	const uint8_t *name;
	size_t length;
	unsigned count = 0;

	for (int slot = 0;
	     status == 0 && (name = records_next(&server->records, &slot, &length)) != NULL;) {
		memset(&message, 0, sizeof(message));
		message.cm_vers = VERSION;
		message.cm_cmd = Cld_GraceStart;
		message.cm_status = -EINPROGRESS;
		message.cm_xid = question->cm_xid;
		message.cm_u.cm_name.cn_len = (uint16_t)length;
		memcpy(message.cm_u.cm_name.cn_id, name, length);
		if (reply(server, &message) < 0)
			return -EIO;
		count++;
	}
	if (status == 0)
		log_info("%u clients may reclaim; read in %llu ms, written in %llu ms", count,
			 (unsigned long long)server->read_ms, (unsigned long long)written_ms);
	server->grace.start_ms = loop_now_ms();
	server->ended = false;
	return status;
}

/* In a process of its own: the kernel asks us something before write(2) returns. */
static void end_grace_here(void)
{
	if (mount("nfsd", CONTROL, "nfsd", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) < 0) {
		log_warn("mount nfsd on %s", CONTROL);
		return;
	}
	if (kernel_file_writef("Y\n", CONTROL "/v4_end_grace") == 0)
		log_info("nobody who lives is left to wait for: locks are given again");
	if (umount2(CONTROL, MNT_DETACH) < 0)
		log_warn("unmount %s", CONTROL);
}

/*
 * The server of this namespace takes new opens and locks from now on. The kernel ends nfsd's
 * threads when the last mount of its control filesystem goes, so that nfsd@ may die any way it
 * likes: ours must not stay.
 */
static void end_grace(struct server *server)
{
	fd_drop(&server->members);
	server->ended = true;
	pid_t child = fork();
	if (child < 0)
		log_warn("fork");
	if (child != 0)
		return;
	end_grace_here();
	_exit(0);
}

/* After each event, and when time has passed. Milliseconds until the latter; -1: no need. */
static int watch_grace(struct server *server)
{
	const uint64_t now_ms = loop_now_ms(), least_ms = server->grace.start_ms + GRACE_LEAST_MS;

	if (server->pipe < 0 || server->records.recovering == 0 || server->ended) {
		fd_drop(&server->members);
		return -1;
	}
	switch (grace_judge(&server->grace, &server->records, now_ms, grace_connected)) {
	case GRACE_WAIT:
		break;
	case GRACE_LOOK:
		return now_ms < least_ms ? (int)(least_ms - now_ms) : GRACE_LOOK_MS;
	case GRACE_END:
		end_grace(server);
		break;
	}
	return -1;
}

/* Whom the others waited for, and how long: until the last one is back, nobody gets a new lock. */
static void say_back(const struct server *server, const uint8_t *name, size_t length)
{
	const struct cluster_node *node = grace_node(&server->grace, name, length);

	if (server->records.recovering != 0)
		log_info("%s is back after %llu ms", node ? node->name : "a client",
			 (unsigned long long)(loop_now_ms() - server->grace.start_ms));
}

/* Carries out one question and makes it its own answer. False: our picture and the disk may differ;
 * start again from the disk. */
static bool answer(struct server *server, struct cld_msg *message)
{
	const uint8_t *name = message->cm_u.cm_name.cn_id;
	size_t length = message->cm_u.cm_name.cn_len;
	struct records *records = &server->records;

	if (length > RECORD_NAME_MAX)
		length = 0;
	switch (message->cm_cmd) {
	case Cld_GetVersion:
		message->cm_u.cm_version = VERSION;
		message->cm_status = 0;
		break;
	case Cld_Create:
		message->cm_status = store(server, records_create(records, name, length));
		say_back(server, name, length);
		break;
	case Cld_Remove:
		message->cm_status = store(server, records_remove(records, name, length));
		break;
	case Cld_Check:
		message->cm_status = records_may_reclaim(records, name, length) ? 0 : -EACCES;
		break;
	case Cld_GraceStart:
		message->cm_status = grace_start(server, message);
		break;
	case Cld_GraceDone:
		message->cm_status = grace_done(server);
		break;
	default:
		message->cm_status = -EOPNOTSUPP;
	}
	bool broken = message->cm_status == -EIO;
	if (reply(server, message) < 0 || broken)
		return false;
	message->cm_vers = 0;
	/* Not before the kernel has its answer: it waits. */
	if (message->cm_cmd == Cld_GraceStart && server->members < 0)
		server->members = members_watch();
	return true;
}

static void close_pipe(struct server *server)
{
	fd_drop(&server->pipe);
	fd_drop(&server->file);
}

/* What an earlier process has read, and did not live to answer. */
static int answer_left(struct server *server)
{
	if (server->question->cm_vers != VERSION)
		return 0;
	log_info("answering what the kernel had asked before this start");
	return answer(server, server->question) ? 0 : -1;
}

/* The pipe first: the kernel is waiting for that to be opened. -1: no records, so no answers. */
static int open_pipe(struct server *server)
{
	close_pipe(server);
	server->pipe = open(PIPE, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (server->pipe >= 0) {
		const uint64_t begin_ms = loop_now_ms();
		const int result = open_records(server);
		server->read_ms = loop_now_ms() - begin_ms;
		return result < 0 ? -1 : answer_left(server);
	}
	if (errno != ENOENT)
		log_warn("open %s", PIPE);
	else
		server->question->cm_vers = 0; /* nfsd has ended: nobody waits */
	return 0;
}

/* One message; the pipe of an nfsd that has ended answers EPIPE. */
static bool read_question(struct server *server)
{
	struct cld_msg *message = server->question;
	ssize_t length = read(server->pipe, message, sizeof(*message));

	if (length < 0 && (errno == EAGAIN || errno == EINTR))
		return true;
	if (length != (ssize_t)sizeof(*message) || message->cm_vers != VERSION) {
		if (length > 0)
			log_warnx("found a message of %zd bytes, version %d, expected %zu and %d",
				  length, message->cm_vers, sizeof(*message), VERSION);
		message->cm_vers = 0;
		close_pipe(server);
		return true;
	}
	return answer(server, message);
}

/* Until SIGTERM; -1: something is wrong. */
static int serve(struct server *server, int watch, int signals)
{
	for (;;) {
		int timeout_ms = watch_grace(server);
		struct pollfd wait[4] = {{.fd = signals, .events = POLLIN},
					 {.fd = watch, .events = POLLIN},
					 {.fd = server->pipe, .events = POLLIN},
					 {.fd = server->members, .events = POLLIN}};
		int ready = poll(wait, 4, timeout_ms);
		if (ready < 0 && errno != EINTR) {
			log_warn("poll");
			return -1;
		}
		if (ready <= 0)
			continue;
		if (wait[0].revents != 0)
			return 0;
		if (wait[1].revents != 0) {
			/* Which change it was does not matter: the pipe that is there now counts.
			 */
			char events[4096];
			if (read(watch, events, sizeof(events)) < 0 && errno != EAGAIN)
				return -1;
			if (open_pipe(server) < 0)
				return -1;
			continue;
		}
		if (wait[2].revents != 0 && !read_question(server))
			return -1;
		if (wait[3].revents != 0 &&
		    members_read(server->members, server->grace.cluster, server->grace.dead) < 0)
			fd_drop(&server->members);
	}
}

static int enter_namespaces(const char *name)
{
	if (netns_enter(name) < 0)
		return -1;
	if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) < 0) {
		log_warn("make a mount namespace");
		return -1;
	}
	if (make_directory(MOUNT_POINT) < 0)
		return -1;
	if (mount("rpc_pipefs", MOUNT_POINT, "rpc_pipefs", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) <
	    0) {
		log_warn("mount rpc_pipefs on %s", MOUNT_POINT);
		return -1;
	}
	return 0;
}

static int run(struct server *server, const char *name, int signals)
{
	if (enter_namespaces(name) < 0)
		return -1;
	rpcbind_start();
	int watch = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (watch < 0 || inotify_add_watch(watch, PIPE_DIRECTORY, IN_CREATE) < 0) {
		log_warn("watch %s", PIPE_DIRECTORY);
		return -1;
	}
	/* nfsd may be running: then its pipe is there already. */
	if (open_pipe(server) < 0)
		return -1;
	worker_ready();
	return serve(server, watch, signals);
}

int nfs_clients_worker(int argc, char **argv)
{
	static struct server server;
	static struct worker_context context;
	const char *data = argc > 2 ? argv[2] : "/data";
	char question[NAME_BYTES + 32];

	if (argc < 2 || argc > 3 || data[0] != '/' ||
	    strlen(data) > DIRECTORY_BYTES - NAME_BYTES - 8)
		return worker_usage("usage: nfs-clients ADDRESS-NAME [DATA]");
	worker_load_only(&context, NULL);
	if (worker_address(&context, argv[1]) == NULL)
		return 2;
	server.file = server.pipe = server.members = -1;
	server.grace.cluster = context.cluster;
	signal(SIGCHLD, SIG_IGN); /* nobody waits for the one of end_grace() */
	/* Only between two questions: what was begun is answered. */
	int signals = worker_stop_signals();
	if (signals < 0)
		return 1;
	snprintf(server.directory, sizeof(server.directory), "%s/.nfs", data);
	if (make_directory(server.directory) < 0)
		return 1;
	snprintf(server.directory, sizeof(server.directory), "%s/.nfs/%s", data, argv[1]);
	if (make_directory(server.directory) < 0)
		return 1;
	snprintf(question, sizeof(question), "/run/nfs-clients-%s", argv[1]);
	if (keep_question(&server, question) < 0)
		return 1;
	snprintf(server.path, sizeof(server.path), "%s/clients", server.directory);
	return run(&server, argv[1], signals) == 0 ? 0 : 1;
}
