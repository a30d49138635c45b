/*
 * The only program of a small VM: is what an NFS server on OCFS2 has acknowledged still there after
 * a power cut? Does the space of a deleted file come back when there was none left?
 * (test_durability.py)
 *
 * As /init with the argument "write" it mounts OCFS2 from /dev/vda, exports it to itself over
 * NFSv4, and then appends a record and creates and renames a file, again and again, telling each
 * on the console once the server has answered for both. It is killed at some point. As /init with
 * "check" it mounts the same disk and tells what is there. As /init with "full" it fills a new
 * filesystem with files in as many pieces as an inode has room for, deletes them, and tells how
 * much space came back; with "again" it waits for that on a filesystem that was left so. With
 * "direct" it writes the records as a database does, past the page cache into room reserved before.
 * With "scratch" it writes files and deletes them, and tells what each deletion wrote to the disk.
 *
 * With "handles" it opens a directory by its handle, as nfsd does, while that directory is removed,
 * with nothing in the caches, again and again; "ROUND n" after each. When they wait for each other,
 * the kernel prints their stacks and panics. With "removal" it stops the opener in the kernel, at
 * each step in turn, and removes the directory just then.
 *
 * With "sync" it deletes a file in the middle of a quota sync, with "index" a large directory that
 * has changed its owner; "USAGE bytes files" tells what is counted for the user afterwards.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/perf_event.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/quota.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "small_vm.h"

#define RECORD_BYTES   512
#define SCRATCH_FILES  9
#define SCRATCH_KIB    256u
#define DIRECT_RECORDS 1000
#define FOREVER	       "2147483647"
#define KIB	       1024
#define INODE_PIECES   243 /* what an inode of OCFS2 in a block of 4 KiB has room for */
#define BLOCK	       (4 * KIB)
#define LARGE	       (128 * KIB)
#define LARGE_PIECES   200
#define FILES	       3
#define TAKEN_KIB      (unsigned)(FILES * LARGE_PIECES * (LARGE / KIB))
#define BACK_S	       6 /* OCFS2 gives freed space back every 2 s */
#define OPENERS	       12
#define DELAYS	       16
#define USER	       1001
#define KERNEL_PIDS    300  /* the kernel's own threads have lower numbers */
#define INDEXED_NAMES  2000 /* their index does not fit into its root block, nor into one cluster */

static void serve(void)
{
	need(mount("nfsd", "/proc/fs/nfsd", "nfsd", 0, NULL) == 0, "mount nfsd");
	put("/proc/fs/nfsd/versions", "-2 -3 +4 +4.1 +4.2\n");
	put("/proc/net/rpc/auth.unix.ip/channel", "nfsd 127.0.0.1 " FOREVER " all\n");
	/* fsid=0, no subtree check, any port */
	put("/proc/net/rpc/nfsd.export/channel", "all /data " FOREVER " 9218 -2 -2 0\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x00000000 " FOREVER " /data\n");
	/* Nobody keeps records of clients here, so the grace period cannot be ended early: 10 is
	 * the least. */
	put("/proc/fs/nfsd/nfsv4leasetime", "10\n");
	put("/proc/fs/nfsd/nfsv4gracetime", "10\n");
	put("/proc/fs/nfsd/threads", "4\n");
	need(mount("127.0.0.1:/", "/srv", "nfs4", 0,
		   "addr=127.0.0.1,clientaddr=127.0.0.1,vers=4.2,proto=tcp,sec=sys,hard") == 0,
	     "mount nfs4");
}

static void make_record(char record[RECORD_BYTES], int number)
{
	memset(record, '.', RECORD_BYTES);
	record[snprintf(record, RECORD_BYTES, "%08d", number)] = '.';
	record[RECORD_BYTES - 1] = '\n';
}

static void write_directly(void)
{
	static _Alignas(BLOCK) char record[RECORD_BYTES];
	int log = open("/data/log", O_WRONLY | O_CREAT | O_DIRECT, 0644);

	need(log >= 0 && fallocate(log, 0, 0, DIRECT_RECORDS * RECORD_BYTES) == 0 &&
		     fsync(log) == 0,
	     "reserve");
	for (int i = 1; i <= DIRECT_RECORDS; i++) {
		make_record(record, i);
		need(write(log, record, RECORD_BYTES) == RECORD_BYTES && fdatasync(log) == 0,
		     "write");
		printf("ACKNOWLEDGED %d\n", i);
		fflush(stdout);
	}
}

static void write_for_ever(void)
{
	int log = open("/srv/log", O_WRONLY | O_CREAT | O_APPEND, 0644);

	need(log >= 0, "open log");
	for (int i = 1;; i++) {
		char record[RECORD_BYTES], from[64], to[64];

		/* Small and then fsync: the client asks for it with FILE_SYNC in the WRITE itself.
		 */
		make_record(record, i);
		need(write(log, record, RECORD_BYTES) == RECORD_BYTES && fsync(log) == 0, "append");
		snprintf(from, sizeof(from), "/srv/new-%d", i);
		snprintf(to, sizeof(to), "/srv/name-%d", i);
		int fd = open(from, O_WRONLY | O_CREAT | O_EXCL, 0644);
		need(fd >= 0 && close(fd) == 0, "create");
		need(rename(from, to) == 0, "rename");
		printf("ACKNOWLEDGED %d\n", i);
		fflush(stdout);
	}
}

static void check(void)
{
	char record[RECORD_BYTES], name[64];
	struct stat info;
	int records = 0, names = 0;
	int log = open("/data/log", O_RDONLY);

	while (log >= 0 && read(log, record, RECORD_BYTES) == RECORD_BYTES &&
	       atoi(record) == records + 1 && record[RECORD_BYTES - 1] == '\n')
		records++;
	do
		snprintf(name, sizeof(name), "/data/name-%d", names + 1);
	while (stat(name, &info) == 0 && ++names);
	printf("FOUND %d records %d names\n", records, names);
	if (log >= 0)
		close(log);
	umount("/data");
}

static unsigned pieces(int fd)
{
	struct fiemap map = {.fm_length = FIEMAP_MAX_OFFSET};

	need(ioctl(fd, (int)FS_IOC_FIEMAP, &map) == 0, "fiemap");
	return map.fm_mapped_extents;
}

static int made(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL, 0644);

	need(fd >= 0, path);
	return fd;
}

/*
 * The first ones are large. Holes between them, so that no two are one; one may become two where a
 * group of blocks ends. The last ones are of one block, as a page that is written: for more at a
 * time OCFS2 sets blocks aside early.
 */
static void make_in_pieces(const char *path, unsigned count, unsigned large)
{
	int fd = made(path);

	for (unsigned i = 0; i < count - count / 16 || pieces(fd) < count; i++)
		need(fallocate(fd, 0, (off_t)i * 2 * LARGE, i < large ? LARGE : BLOCK) == 0, path);
	need(fsync(fd) == 0 && close(fd) == 0, "sync");
}

static void fill(const char *path)
{
	int fd = made(path);
	off_t at = 0;

	for (off_t bytes = 2 * LARGE; bytes >= BLOCK; bytes /= 4)
		for (; fallocate(fd, 0, at, bytes) == 0; at += bytes)
			;
	need(errno == ENOSPC && close(fd) == 0, "fill");
}

static unsigned free_kib(void)
{
	struct statvfs info;

	need(statvfs("/data", &info) == 0, "statvfs");
	return (unsigned)(info.f_bfree * info.f_bsize / KIB);
}

/* Until `wanted` is free, or that is hopeless. */
static unsigned free_in_the_end(unsigned wanted)
{
	for (int i = 0; i < 10 * BACK_S && free_kib() < wanted; i++)
		usleep(100000);
	return free_kib();
}

static void full(void)
{
	const char *const names[FILES] = {"/data/cut", "/data/one", "/data/other"};
	const unsigned tree = 4 * INODE_PIECES;
	/* One of them is cut within a piece. */
	const off_t half = (off_t)LARGE_PIECES * LARGE + LARGE / 2;
	const unsigned cut = (LARGE_PIECES / 2 - 1) * (LARGE / KIB);

	for (int i = 0; i < FILES; i++)
		make_in_pieces(names[i], INODE_PIECES - 1, LARGE_PIECES);
	fill("/data/rest");
	printf("FULL %u\n", free_kib());
	need(truncate(names[0], half) == 0 || errno == ENOSPC, "truncate");
	printf("CUT %u of %u\n", free_in_the_end(cut), cut);
	for (int i = 0; i < FILES; i++)
		need(unlink(names[i]) == 0, names[i]);
	printf("BACK %u of %u\n", free_in_the_end(TAKEN_KIB), TAKEN_KIB);
	fflush(stdout);
	/* A tree of several blocks, as soon as it may have them. */
	if (free_kib() >= TAKEN_KIB) {
		make_in_pieces("/data/tree", tree, 0);
		fill("/data/more");
		need(unlink("/data/tree") == 0, "delete a tree");
		unsigned wanted = (tree - tree / 16) * (BLOCK / KIB);
		printf("TREE %u of %u\n", free_in_the_end(wanted), wanted);
	}
	need(umount("/data") == 0, "unmount");
	printf("ENDED\n");
}

static unsigned long written_kib(void)
{
	FILE *file = fopen("/proc/diskstats", "r");
	unsigned long sectors = 0;

	need(file && fscanf(file, "%*u %*u vda %*u %*u %*u %*u %*u %*u %lu", &sectors) == 1,
	     "diskstats");
	fclose(file);
	return sectors / 2;
}

static void scratch(void)
{
	static const char content[SCRATCH_KIB * KIB];

	for (int i = 0; i < SCRATCH_FILES; i++) {
		int fd = made("/data/scratch");
		need(write(fd, content, sizeof(content)) == sizeof(content) && close(fd) == 0,
		     "write");
		const unsigned long before = written_kib();
		need(unlink("/data/scratch") == 0, "delete");
		printf("WRITTEN %lu of %u\n", written_kib() - before, SCRATCH_KIB);
	}
	printf("ENDED\n");
}

struct opener {
	pthread_t thread;
	int mount;
	union {
		struct file_handle head;
		char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
	} own, removed;
};

static pthread_barrier_t all_ready;

static void take_handle(const char *path, struct file_handle *handle)
{
	int mount_id;

	handle->handle_bytes = MAX_HANDLE_SZ;
	need(name_to_handle_at(AT_FDCWD, path, handle, &mount_id, 0) == 0, "handle");
}

static void open_handle(int mount, struct file_handle *handle)
{
	int fd = open_by_handle_at(mount, handle, O_RDONLY);

	need(fd >= 0 || errno == ESTALE, "open by handle");
	if (fd >= 0)
		close(fd);
}

/* Its own file's inode is read from the disk under the lock that the directory's end waits for,
 * too; meanwhile the others queue up. */
static void *open_both(void *argument)
{
	struct opener *opener = argument;

	pthread_barrier_wait(&all_ready);
	open_handle(opener->mount, &opener->own.head);
	open_handle(opener->mount, &opener->removed.head);
	return NULL;
}

static void panic_when_hung(void)
{
	/* Stacks are printed at the level "info". */
	put("/proc/sys/kernel/printk", "7\n");
	/* A disk of a busy host may take ten seconds. */
	put("/proc/sys/kernel/hung_task_timeout_secs", "60\n");
	put("/proc/sys/kernel/hung_task_check_interval_secs", "1\n");
	put("/proc/sys/kernel/hung_task_panic", "1\n");
}

static void open_what_is_removed(void)
{
	static struct opener opener[OPENERS];
	int mount = open("/data", O_RDONLY | O_DIRECTORY);

	need(mount >= 0, "/data");
	panic_when_hung();
	pthread_barrier_init(&all_ready, NULL, OPENERS + 1);
	for (int round = 1;; round++) {
		need(mkdir("/data/removed", 0755) == 0, "mkdir");
		for (int i = 0; i < OPENERS; i++) {
			char name[64];
			snprintf(name, sizeof(name), "/data/own-%d", i);
			int fd = open(name, O_WRONLY | O_CREAT, 0644);
			need(fd >= 0 && close(fd) == 0, name);
			take_handle(name, &opener[i].own.head);
			take_handle("/data/removed", &opener[i].removed.head);
			opener[i].mount = mount;
		}
		drop_caches();
		for (int i = 0; i < OPENERS; i++)
			need(pthread_create(&opener[i].thread, NULL, open_both, &opener[i]) == 0,
			     "thread");
		pthread_barrier_wait(&all_ready);
		usleep((useconds_t)(round % DELAYS) * 1000);
		need(rmdir("/data/removed") == 0, "rmdir");
		for (int i = 0; i < OPENERS; i++)
			pthread_join(opener[i].thread, NULL);
		printf("ROUND %d\n", round);
		fflush(stdout);
	}
}

/*
 * Forces an order in the kernel, without changing the module. The machine has one processor and
 * runs with preempt=full. A kprobe wakes a real-time thread, which keeps the first thread from
 * the processor while a second one runs until it is done or waits for the first.
 */
struct racer {
	void (*act)(void);
	int priority;
	pthread_t thread;
	atomic_int tid, go, done;
};

static void set_priority(int tid, int priority)
{
	const struct sched_param param = {.sched_priority = priority};

	need(syscall(SYS_sched_setscheduler, tid, priority ? SCHED_FIFO : SCHED_OTHER, &param) ==
			     0 ||
		     errno == ESRCH || errno == EINVAL,
	     "priority");
}

static void *run_racer(void *argument)
{
	struct racer *racer = argument;

	set_priority(0, racer->priority);
	racer->tid = (int)syscall(SYS_gettid);
	while (!racer->go)
		usleep(1000);
	racer->act();
	racer->done = 1;
	return NULL;
}

static void start_racer(struct racer *racer)
{
	need(pthread_create(&racer->thread, NULL, run_racer, racer) == 0, "thread");
	while (!racer->tid)
		usleep(1000);
}

static const char *text_of(const char *path)
{
	static char text[4 * KIB];
	int fd = open(path, O_RDONLY);
	ssize_t length = fd < 0 ? 0 : read(fd, text, sizeof(text) - 1);

	text[length < 0 ? 0 : length] = '\0';
	if (fd >= 0)
		close(fd);
	return text;
}

/* Readable once that thread has entered that function of the kernel. */
static int probe(int tid, const char *function)
{
	struct perf_event_attr event = {
		.type = (unsigned)atoi(text_of("/sys/bus/event_source/devices/kprobe/type")),
		.size = sizeof(event),
		.kprobe_func = (uintptr_t)function,
		.sample_period = 1,
		.wakeup_events = 1,
	};
	int fd = (int)syscall(SYS_perf_event_open, &event, tid, -1, -1, 0);

	need(fd >= 0 &&
		     mmap(NULL, 2 * BLOCK, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) != MAP_FAILED,
	     function);
	return fd;
}

/* It sleeps, and not for the disk. Its status counts how often it has run. */
static int is_blocked(int tid)
{
	char path[64], before[4 * KIB];
	unsigned reads, writes;

	snprintf(path, sizeof(path), "/proc/self/task/%d/status", tid);
	strcpy(before, text_of(path));
	need(sscanf(text_of("/sys/block/vda/inflight"), "%u %u", &reads, &writes) == 2, "inflight");
	return strstr(before, "State:\tD") && reads + writes == 0 &&
	       strcmp(before, text_of(path)) == 0;
}

/* `second` happens when `first` has just entered `function`. */
static void interleave(void (*first)(void), const char *function, void (*second)(void))
{
	struct racer stopped = {.act = first}, between = {.act = second, .priority = 2};

	/* The kernel's threads go on meanwhile. */
	put("/proc/sys/kernel/sched_rt_runtime_us", "-1\n");
	for (int pid = 2; pid < KERNEL_PIDS; pid++)
		set_priority(pid, 3);
	start_racer(&stopped);
	start_racer(&between);
	struct pollfd entered = {.fd = probe(stopped.tid, function), .events = POLLIN};
	set_priority(0, 1);
	stopped.go = 1;
	need(poll(&entered, 1, -1) == 1 && !stopped.done, "stop a thread in the kernel");
	between.go = 1;
	while (!between.done && !is_blocked(between.tid))
		;
	set_priority(0, 0);
	pthread_join(stopped.thread, NULL);
	pthread_join(between.thread, NULL);
}

static struct opener lone_opener;

static void open_directory(void)
{
	open_handle(lone_opener.mount, &lone_opener.removed.head);
}

static void remove_directory(void)
{
	need(rmdir("/data/above/removed") == 0, "rmdir");
}

static void make_uncached_directory(void)
{
	need(mkdir("/data/above/removed", 0755) == 0, "mkdir");
	take_handle("/data/above/removed", &lone_opener.removed.head);
	drop_caches();
}

static void remove_at_each_step(void)
{
	static const char *const steps[] = {"ocfs2_test_inode_bit", "ocfs2_iget", "inode_insert5",
					    "unlock_new_inode", "d_obtain_alias"};
	struct file_handle *handle = &lone_opener.removed.head;
	char link[64], path[64] = "";

	lone_opener.mount = open("/data", O_RDONLY | O_DIRECTORY);
	need(lone_opener.mount >= 0 && mkdir("/data/above", 0755) == 0, "/data");
	panic_when_hung();
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		make_uncached_directory();
		printf("STEP %s\n", steps[i]);
		fflush(stdout);
		interleave(open_directory, steps[i], remove_directory);
		need(open_by_handle_at(lone_opener.mount, handle, O_RDONLY) < 0 && errno == ESTALE,
		     "the handle is stale afterwards");
	}
	/* Left alone, it is found, and so is the path to it. */
	make_uncached_directory();
	snprintf(link, sizeof(link), "/proc/self/fd/%d",
		 open_by_handle_at(lone_opener.mount, handle, O_RDONLY));
	need(readlink(link, path, sizeof(path) - 1) > 0, "open by handle");
	printf("PATH %s\nENDED\n", path);
}

/* OCFS2 syncs a user's usage every 10 s, and at once when a limit is set. */
static void sync_quota(void)
{
	struct dqblk limits = {.dqb_valid = QIF_LIMITS};

	need(quotactl(QCMD(Q_SETQUOTA, USRQUOTA), "/dev/vda", USER, (char *)&limits) == 0,
	     "set quota");
}

static void print_usage(void)
{
	struct dqblk found;

	sync_quota();
	need(quotactl(QCMD(Q_GETQUOTA, USRQUOTA), "/dev/vda", USER, (char *)&found) == 0,
	     "get quota");
	printf("USAGE %lld %lld\n", (long long)found.dqb_curspace, (long long)found.dqb_curinodes);
}

static int deleted_file;

static void cut_file(void)
{
	need(ftruncate(deleted_file, 0) == 0, "truncate");
}

static void delete_during_sync(void)
{
	panic_when_hung();
	deleted_file = made("/data/file");
	need(fchown(deleted_file, USER, USER) == 0 && fallocate(deleted_file, 0, 0, LARGE) == 0,
	     "allocate");
	print_usage();
	interleave(sync_quota, "qtree_write_dquot", cut_file);
	need(close(deleted_file) == 0 && unlink("/data/file") == 0, "delete");
	print_usage();
	printf("ENDED\n");
}

static void delete_indexed_directory(void)
{
	char name[64];

	need(mkdir("/data/large", 0755) == 0 && close(made("/data/file")) == 0, "mkdir");
	for (int i = 0; i < INDEXED_NAMES; i++) {
		snprintf(name, sizeof(name), "/data/large/%d", i);
		need(link("/data/file", name) == 0, name);
	}
	drop_caches();
	need(chown("/data/large", USER, USER) == 0, "chown");
	print_usage();
	for (int i = 0; i < INDEXED_NAMES; i++) {
		snprintf(name, sizeof(name), "/data/large/%d", i);
		need(unlink(name) == 0, name);
	}
	need(rmdir("/data/large") == 0, "rmdir");
	print_usage();
	printf("ENDED\n");
}

int main(int argc, char **argv)
{
	start_machine();
	loopback_up();
	mkdir("/data", 0755);
	mkdir("/srv", 0755);
	need(mount("/dev/vda", "/data", "ocfs2", MS_NOATIME, NULL) == 0, "mount ocfs2");
	if (argc > 1 && strcmp(argv[1], "check") == 0) {
		check();
	} else if (argc > 1 && strcmp(argv[1], "full") == 0) {
		full();
	} else if (argc > 1 && strcmp(argv[1], "again") == 0) {
		printf("BACK %u of %u\n", free_in_the_end(TAKEN_KIB), TAKEN_KIB);
	} else if (argc > 1 && strcmp(argv[1], "direct") == 0) {
		write_directly();
	} else if (argc > 1 && strcmp(argv[1], "scratch") == 0) {
		scratch();
	} else if (argc > 1 && strcmp(argv[1], "handles") == 0) {
		open_what_is_removed();
	} else if (argc > 1 && strcmp(argv[1], "removal") == 0) {
		remove_at_each_step();
	} else if (argc > 1 && strcmp(argv[1], "sync") == 0) {
		delete_during_sync();
	} else if (argc > 1 && strcmp(argv[1], "index") == 0) {
		delete_indexed_directory();
	} else {
		serve();
		write_for_ever();
	}
	finish();
}
