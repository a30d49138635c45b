/*
 * /init of a small VM that is file server and client: SEED ROUNDS OPERATIONS [WORD]. In each round
 * five processes of /random-files do OPERATIONS each, and get WORD. /options has the mount options.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <linux/netlink.h>
#include <math.h>
#include <stdlib.h>
#include <sys/quota.h>
#include <sys/wait.h>

#include "services/storage/quota/recount_walk.h"
#include "tests/vm/small_vm.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define DISK	     "/dev/vda"
#define DLM	     "/sys/kernel/config/dlm/cluster"
#define FIRST_USER   1001
#define USERS	     3
#define TRIES	     300 /* of 100 ms: the last close of a deleted file is asynchronous */
#define NFS_OPTIONS  "addr=127.0.0.1,clientaddr=127.0.0.1,vers=4.2,hard,nosharecache,"

enum limit { NO_LIMIT, BYTES, DISK_FULL, FILES, LIMITS };

/* A data node writes too: the database, a restore. The last two share a directory. */
static const struct worker {
	uid_t user;
	const char *mount, *name, *model;
} workers[] = {
	{FIRST_USER, "/waiting", "a", "/model/a"},  {FIRST_USER, "/caching", "b", "/model/b"},
	{FIRST_USER + 1, "/data", "c", "/model/c"}, {FIRST_USER + 2, "/caching", "shared", "-"},
	{FIRST_USER + 2, "/data", "shared", "-"},
};

static void put_at(const char *directory, const char *name, const char *text)
{
	char path[512];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	put(path, text);
}

static void join_lockspace(const char *name, const char *directory)
{
	char path[256];

	snprintf(path, sizeof(path), DLM "/spaces/%s", name);
	mkdir(path, 0755);
	snprintf(path, sizeof(path), DLM "/spaces/%s/nodes/1", name);
	mkdir(path, 0755);
	put_at(path, "nodeid", "1");
	put_at(directory, "id", "1");
	put_at(directory, "control", "1");
}

/* A cluster of one node. Without a lock manager OCFS2 would skip much of its code. */
static void start_lock_manager(void)
{
	const struct sockaddr_nl events = {.nl_family = AF_NETLINK, .nl_groups = 1};
	const union {
		struct sockaddr_storage whole;
		struct sockaddr_in in;
	} address = {.in = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}}};
	const int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_KOBJECT_UEVENT);
	char event[1024], name[64], directory[128];

	need(fd >= 0 && bind(fd, (const void *)&events, sizeof(events)) == 0, "uevents");
	need(mount("config", "/sys/kernel/config", "configfs", 0, NULL) == 0, "mount configfs");
	need(mkdir(DLM, 0755) == 0 && mkdir(DLM "/comms/1", 0755) == 0, DLM);
	put(DLM "/cluster_name", "test");
	put(DLM "/recover_callbacks", "1");
	put(DLM "/comms/1/nodeid", "1");
	const int node = open(DLM "/comms/1/addr", O_WRONLY);
	need(write(node, &address, sizeof(address)) > 0 && close(node) == 0, "the node's address");
	put(DLM "/comms/1/local", "1");
	put("/sys/fs/ocfs2/cluster_stack", "pcmk");
	if (fork() != 0)
		return;
	while (recv(fd, event, sizeof(event), 0) > 0) {
		const bool joins = sscanf(event, "online@/kernel/dlm/%63s", name) == 1;
		if (!joins && sscanf(event, "offline@/kernel/dlm/%63s", name) != 1)
			continue;
		snprintf(directory, sizeof(directory), "/sys/kernel/dlm/%s", name);
		if (joins)
			join_lockspace(name, directory);
		else
			put_at(directory, "control", "0");
		put_at(directory, "event_done", "0");
	}
	need(false, "read an event");
}

static void mount_disk(int slot)
{
	char options[256];
	const int length = sprintf(options, "preferred_slot=%d,", slot);
	FILE *file = fopen("/options", "r");

	need(file && fgets(options + length, (int)sizeof(options) - length, file), "/options");
	fclose(file);
	need(mount(DISK, "/data", "ocfs2", MS_NOATIME | MS_NOSUID | MS_NODEV, options) == 0,
	     "mount");
	need(quotactl(QCMD(Q_QUOTAON, USRQUOTA), DISK, 0, NULL) == 0, "quota");
}

static void unmount(const char *path)
{
	for (int i = 0; umount(path) < 0; i++) {
		need(i < TRIES, path);
		usleep(100000);
	}
}

/* A php node mounts a site in one of these ways. */
static void start_nfs(void)
{
	need(mount("nfsd", "/proc/fs/nfsd", "nfsd", 0, NULL) == 0, "mount nfsd");
	put("/proc/fs/nfsd/versions", "-3 +4 +4.1 +4.2\n");
	put("/proc/net/rpc/auth.unix.ip/channel", "nfsd 127.0.0.1 2147483647 all\n");
	put("/proc/net/rpc/nfsd.export/channel", "all /data 2147483647 9220 65534 65534 0\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x00000000 2147483647 /data\n");
	put("/proc/fs/nfsd/nfsv4gracetime", "10\n");
	put("/proc/fs/nfsd/threads", "4\n");
	need(mount("127.0.0.1:/", "/waiting", "nfs4", MS_NOATIME,
		   NFS_OPTIONS "lookupcache=all,actimeo=86400,nocto,write=wait") == 0 &&
		     mount("127.0.0.1:/", "/caching", "nfs4", MS_NOATIME,
			   NFS_OPTIONS "lookupcache=pos,actimeo=2") == 0,
	     "mount nfs4");
}

static void stop_nfs(void)
{
	unmount("/waiting");
	unmount("/caching");
	put("/proc/fs/nfsd/threads", "0\n");
	put("/proc/net/rpc/nfsd.export/flush", "1\n");
	put("/proc/net/rpc/nfsd.fh/flush", "1\n");
}

static struct dqblk quota_of(uid_t user)
{
	struct dqblk quota;

	need(quotactl(QCMD(Q_GETQUOTA, USRQUOTA), DISK, (int)user, (char *)&quota) == 0, "usage");
	return quota;
}

static bool quotas_are_right(bool report)
{
	struct count counts[USERS] = {0};
	bool right = true;

	for (uid_t i = 0; i < USERS; i++)
		counts[i].user = FIRST_USER + i;
	need(count_tree("/data", counts, USERS) == 0, "walk");
	for (const struct count *count = counts; count < counts + USERS; count++) {
		const struct dqblk quota = quota_of(count->user);
		const long long bytes = (long long)quota.dqb_curspace;
		const long long files = (long long)quota.dqb_curinodes;
		if (bytes == llround(count->bytes) && files == llround(count->files))
			continue;
		right = false;
		if (report)
			printf("FAULT in the quota of %u: %lld bytes and %lld files; a walk finds "
			       "%.0f and %.0f\n",
			       count->user, bytes, files, count->bytes, count->files);
	}
	return right;
}

static void compare_quotas(void)
{
	for (int i = 0; !quotas_are_right(i == TRIES); i++) {
		need(i < TRIES, "quota");
		usleep(100000);
	}
}

/* Half of the limits are below the usage, which the first deletions lower. */
static void set_quotas(enum limit limit)
{
	for (uid_t user = FIRST_USER; user < FIRST_USER + USERS; user++) {
		struct dqblk quota = quota_of(user);
		const uint64_t percent = 70 + (uint64_t)random() % 60;
		quota.dqb_bhardlimit =
			limit == BYTES ? quota.dqb_curspace * percent / 102400 + 1 : 0;
		quota.dqb_ihardlimit = limit == FILES ? quota.dqb_curinodes * percent / 100 + 1 : 0;
		quota.dqb_valid = QIF_LIMITS;
		need(quotactl(QCMD(Q_SETQUOTA, USRQUOTA), DISK, (int)user, (char *)&quota) == 0,
		     "set a quota");
	}
}

/* Takes what the workers free, for as long as they run. */
static void fill_disk(void)
{
	const int fd = open("/data/ballast", O_WRONLY);
	off_t end = lseek(fd, 0, SEEK_END);

	need(fd >= 0, "ballast");
	for (off_t bytes = 4 << 20; bytes >= 4096; bytes /= 32)
		while (fallocate(fd, 0, end, bytes) == 0)
			end += bytes;
	close(fd);
}

static void start_worker(const struct worker *worker, const char *mount, char *words[])
{
	char directory[64];

	if (fork() != 0)
		return;
	snprintf(directory, sizeof(directory), "%s/%s", mount, worker->name);
	words[2] = directory;
	words[3] = strcmp(words[1], "digest") == 0 ? NULL : (char *)worker->model;
	need(setgid(worker->user) == 0 && setuid(worker->user) == 0, "user");
	execv(words[0], words);
	need(false, words[0]);
}

static void wait_for_workers(bool keep_full)
{
	for (size_t left = COUNT(workers); left > 0;) {
		int status = 0;
		if (waitpid(-1, &status, keep_full ? WNOHANG : 0) == 0) {
			sleep(1);
			fill_disk();
			continue;
		}
		errno = ECANCELED;
		need(status == 0, "a worker");
		left--;
	}
}

static void run_round(unsigned long seed, unsigned long round, char *operations, char *word)
{
	const enum limit limit = round % LIMITS;
	char own_seed[32], first[32];
	char *words[] = {"/random-files",
			 "run",
			 NULL,
			 NULL,
			 own_seed,
			 first,
			 operations,
			 limit == NO_LIMIT ? "" : "limited",
			 word,
			 NULL};

	printf("round %lu\n", round);
	set_quotas(limit);
	if (limit == DISK_FULL)
		fill_disk();
	sprintf(first, "%lu", round * strtoul(operations, NULL, 10));
	for (size_t i = 0; i < COUNT(workers); i++) {
		sprintf(own_seed, "%lu", seed * 10 + i);
		start_worker(&workers[i], workers[i].mount, words);
	}
	wait_for_workers(limit == DISK_FULL);
	need(truncate("/data/ballast", 0) == 0, "ballast");
	drop_caches();
	compare_quotas();
}

static void read_everything(void)
{
	for (size_t i = 0; i < COUNT(workers); i++) {
		char *verb = strcmp(workers[i].model, "-") == 0 ? "digest" : "compare";
		start_worker(&workers[i], "/data",
			     (char *[]){"/random-files", verb, NULL, NULL, NULL});
	}
	wait_for_workers(false);
	compare_quotas();
}

static void make_directories(void)
{
	char path[64];

	need(mount("model", "/model", "tmpfs", 0, NULL) == 0, "mount the model");
	need(close(open("/data/ballast", O_WRONLY | O_CREAT, 0600)) == 0, "ballast");
	for (size_t i = 0; i < COUNT(workers); i++) {
		snprintf(path, sizeof(path), "/data/%s", workers[i].name);
		mkdir(path, 0755);
		need(chown(path, workers[i].user, workers[i].user) == 0, path);
	}
}

int main(int argc, char **argv)
{
	static const char *const mounts[] = {"/data", "/waiting", "/caching", "/model"};

	start_machine();
	need(argc >= 4, "SEED ROUNDS OPERATIONS");
	const unsigned long seed = strtoul(argv[1], NULL, 10);
	srandom((unsigned)seed);
	for (size_t i = 0; i < COUNT(mounts); i++)
		mkdir(mounts[i], 0755);
	loopback_up();
	start_lock_manager();
	mount_disk(0);
	make_directories();
	start_nfs();
	for (unsigned long round = 0; round < strtoul(argv[2], NULL, 10); round++)
		run_round(seed, round, argv[3], argv[4]);
	stop_nfs();
	unmount("/data");
	mount_disk(1);
	read_everything();
	unmount("/data");
	puts("ENDED");
	finish();
}
