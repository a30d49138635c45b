#include "src/process/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/str.h"
#include "src/base/tree.h"
#include "src/kernel/kernel_file.h"

#define TREES_MAX   64	 /* supervisors that share one parent cgroup (tests, containers) */
#define KILL_ROUNDS 64	 /* of the fallback: each ends every process that it saw */
#define PROCS_BYTES 4096 /* of cgroup.procs that one round looks at */

static const struct {
	const char *name, *keys;
} controller[CGROUP_CONTROLLERS] = {
	[CGROUP_MEMORY] = {"memory", "memory-max and memory-high have"},
	[CGROUP_PIDS] = {"pids", "pids-max has"},
	[CGROUP_CPU] = {"cpu", "cpu-max and cpu-weight have"},
	[CGROUP_IO] = {"io", "io-weight has"},
};

const char *cgroup_mount(void)
{
	static const char *const places[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};
	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		struct statfs fs;
		if (statfs(places[i], &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC)
			return places[i];
	}
	return NULL;
}

/* The path of the version 2 cgroup that a process is in: the line "0::/PATH" of its file in /proc
 * (cgroups(7)), which is read into `text`. Touches no memory of the process. NULL: in none. */
static char *path_of(const char *file, char *text, size_t text_bytes)
{
	errno = 0;
	if (small_file_read(AT_FDCWD, file, text, text_bytes) < 0)
		return NULL;
	char *path = strncmp(text, "0::/", 4) == 0 ? text : strstr(text, "\n0::/");
	if (!path)
		return NULL;
	path = strchr(path, '/');
	path[strcspn(path, "\n")] = '\0';
	return path;
}

int cgroup_open_parent(void)
{
	const char *mount = cgroup_mount();
	char text[4096], path[sizeof(text) + 32];
	char *own = path_of("/proc/self/cgroup", text, sizeof(text));

	if (!own || !mount) {
		errno = ENOENT;
		return -1;
	}
	*strrchr(own, '/') = '\0';
	snprintf(path, sizeof(path), "%s%s", mount, own);
	return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Directory of the cgroup that we are in, whose path goes to `tree`. -1 after saying why. */
static int open_ours(struct cgroup_tree *tree, bool init)
{
	const char *mount = cgroup_mount();
	if (!mount) {
		log_warnx("no cgroup2 is mounted: services are held by session, without limits "
			  "of memory, pids, cpu and io");
		return -1;
	}
	char text[4096];
	char *ours = path_of("/proc/self/cgroup", text, sizeof(text));
	if (!ours && errno) {
		log_warn("cannot use cgroups: /proc/self/cgroup");
		return -1;
	}
	if (!ours) {
		log_warnx("cannot use cgroups: /proc/self/cgroup names no version 2 cgroup");
		return -1;
	}
	size_t length = strlen(ours);
	if (init && length >= 5 && strcmp(ours + length - 5, "/init") == 0)
		ours[length - 5] = '\0'; /* we moved there ourselves, before a re-exec */

	char path[sizeof(text) + 32];
	snprintf(path, sizeof(path), "%s%s", mount, ours);
	tree->parent = strdup(ours[1] ? ours : "");
	int fd = tree->parent ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (fd < 0)
		log_warn("cannot use cgroups: %s", path);
	return fd;
}

/* Passes controllers ("+memory +pids") on to the children of `dir`, all or none. One that is not
 * here is no error worth a message now. */
static bool pass_on(int dir, const char *words, bool init)
{
	if (kernel_file_write_at(dir, "cgroup.subtree_control", words) == 0)
		return true;
	if (errno != EBUSY || !init)
		return false;
	/* "No internal processes": only we are in it, as the first process of a container; step
	 * aside. */
	if (mkdirat(dir, "init", 0755) < 0 && errno != EEXIST)
		return false;
	if (kernel_file_write_at(dir, "init/cgroup.procs", "0") < 0)
		return false;
	return kernel_file_write_at(dir, "cgroup.subtree_control", words) == 0;
}

/* The controllers from `first` on, `count` of them, for the services' cgroups. */
static bool take_controllers(struct cgroup_tree *tree, int first, int count, bool init)
{
	char words[64] = "";
	for (int i = first; i < first + count; i++) {
		strcat(words, " +");
		strcat(words, controller[i].name);
	}
	const bool taken = pass_on(tree->parent_fd, words, init) && pass_on(tree->fd, words, false);
	for (int i = first; i < first + count; i++)
		tree->has[i] = taken;
	return taken;
}

/*
 * The lock makes the tree ours: two supervisors in one cgroup (two containers without a cgroup
 * namespace, two tests) must not take each other's services for leftovers. It ends with us, so a
 * crashed one's tree is taken over with what still runs in it.
 */
static int lock_tree(int ours, const char *name)
{
	if (mkdirat(ours, name, 0755) < 0 && errno != EEXIST)
		return -1;
	int fd = openat(ours, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	struct stat opened, named;
	/* One that somebody left there may be on a cgroup2 that is read-only. */
	if (faccessat(fd, ".", W_OK, 0) == 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 &&
	    fstat(fd, &opened) == 0) {
		/* Its former owner may have removed it between our open and our lock. */
		if (fstatat(ours, name, &named, 0) == 0 && named.st_ino == opened.st_ino)
			return fd;
		errno = EWOULDBLOCK;
	}
	return fd_close(fd, -1);
}

static int open_tree(struct cgroup_tree *tree)
{
	for (int i = 0; i < TREES_MAX; i++) {
		snprintf(tree->name, sizeof(tree->name), i == 0 ? "supervisor" : "supervisor-%d",
			 i);
		tree->fd = lock_tree(tree->parent_fd, tree->name);
		if (tree->fd >= 0 || (errno != EWOULDBLOCK && errno != ENOENT))
			return tree->fd;
	}
	errno = EUSERS;
	return -1;
}

/* Without the tree itself there is nothing to be had from its parent. */
static void forget_parent(struct cgroup_tree *tree)
{
	fd_close(tree->parent_fd, 0);
	free(tree->parent);
	tree->parent_fd = -1;
	tree->parent = NULL;
}

int cgroup_tree_open(struct cgroup_tree *tree, bool init)
{
	*tree = (struct cgroup_tree){.fd = -1, .parent_fd = -1};
	tree->parent_fd = open_ours(tree, init);
	if (tree->parent_fd >= 0 && open_tree(tree) < 0)
		log_warn("cannot use cgroups: no cgroup \"supervisor\" below our own");
	if (tree->fd < 0) {
		forget_parent(tree);
		return -1;
	}
	/* A kernel or a container that lacks one may have the others. */
	if (!take_controllers(tree, 0, CGROUP_CONTROLLERS, init)) {
		for (int i = 0; i < CGROUP_CONTROLLERS; i++)
			take_controllers(tree, i, 1, init);
	}
	return 0;
}

static bool is_slice(const char *name)
{
	return strncmp(name, CGROUP_SLICE, strlen(CGROUP_SLICE)) == 0;
}

/* The cgroups of services that have ended; one with processes in it stays. */
static int remove_empty(void *owner, int fd, const struct dirent *entry, int depth)
{
	if (entry->d_type != DT_DIR || entry->d_name[0] == '.')
		return 0;
	const int slice = is_slice(entry->d_name) ? tree_open(fd, entry->d_name) : -1;
	if (slice >= 0)
		fd_close(slice, tree_walk_entries(slice, depth + 1, owner, remove_empty));
	unlinkat(fd, entry->d_name, AT_REMOVEDIR);
	return 0;
}

void cgroup_tree_close(struct cgroup_tree *tree)
{
	if (tree->fd < 0)
		return;
	tree_walk_entries(tree->fd, 0, NULL, remove_empty);
	unlinkat(tree->parent_fd, tree->name, AT_REMOVEDIR);
	fd_drop(&tree->fd);
	forget_parent(tree);
}

int cgroup_owner(const struct cgroup_tree *tree, pid_t pid, char *name, size_t name_bytes)
{
	char file[32], text[4096];
	size_t parent = strlen(tree->parent), length = strlen(tree->name);

	snprintf(file, sizeof(file), "/proc/%d/cgroup", (int)pid);
	const char *path = path_of(file, text, sizeof(text));
	if (!path)
		return errno ? -1 : 0;
	if (strncmp(path, tree->parent, parent) != 0 || path[parent] != '/' ||
	    strncmp(path + parent + 1, tree->name, length) != 0 || path[parent + 1 + length] != '/')
		return 0;
	path += parent + length + 2;
	if (is_slice(path) && strchr(path, '/'))
		path = strchr(path, '/') + 1;
	snprintf(name, name_bytes, "%.*s", (int)strcspn(path, "/"), path);
	return 1;
}

const char *cgroup_name(const struct service_def *service, char name[CGROUP_NAME_BYTES])
{
	if (service->slice.name)
		snprintf(name, CGROUP_NAME_BYTES, CGROUP_SLICE "%s/%s", service->slice.name,
			 service->name);
	else
		snprintf(name, CGROUP_NAME_BYTES, "%s", service->name);
	return name;
}

/* Makes the slice that `name` begins with, and passes the tree's controllers on to its services. */
static int make_slice(const struct cgroup_tree *tree, const char *name)
{
	char path[CGROUP_NAME_BYTES + 32], words[64] = "";
	const int length = (int)strcspn(name, "/");

	snprintf(path, sizeof(path), "%.*s", length, name);
	if (mkdirat(tree->fd, path, 0755) < 0 && errno != EEXIST)
		return -1;
	for (int i = 0; i < CGROUP_CONTROLLERS; i++)
		if (tree->has[i])
			snprintf(words + strlen(words), sizeof(words) - strlen(words), " +%s",
				 controller[i].name);
	snprintf(path, sizeof(path), "%.*s/cgroup.subtree_control", length, name);
	return words[0] ? kernel_file_write_at(tree->fd, path, words) : 0;
}

int cgroup_open(struct cgroup_tree *tree, const char *service)
{
	if (tree->fd < 0) {
		errno = EBADF;
		return -1;
	}
	if (is_slice(service) && make_slice(tree, service) < 0)
		return -1;
	if (mkdirat(tree->fd, service, 0755) < 0 && errno != EEXIST)
		return -1;
	return openat(tree->fd, service, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* One file of a cgroup that a key of the service file is for. */
struct setting {
	enum cgroup_controller controller;
	const char *key, *file;
	int limit;     /* enum optional_bit; -1: it gives a part, and forbids nothing */
	char text[48]; /* "": the file does not ask for it, and the kernel's default stays */
};

#define SETTINGS 8

static void number(char *text, size_t text_bytes, const char *before, uint64_t value)
{
	if (value > 0)
		snprintf(text, text_bytes, "%s%llu", before, (unsigned long long)value);
}

static void settings_of(const struct service_def *service, struct setting setting[SETTINGS])
{
	const struct process_share *share = &service->share;
	const struct setting none[SETTINGS] = {
		{CGROUP_MEMORY, "memory-max", "memory.max", OPTIONAL_MEMORY_MAX, ""},
		{CGROUP_MEMORY, "memory-high", "memory.high", OPTIONAL_MEMORY_HIGH, ""},
		{CGROUP_PIDS, "pids-max", "pids.max", OPTIONAL_PIDS_MAX, ""},
		{CGROUP_CPU, "cpu-weight", "cpu.weight", -1, ""},
		{CGROUP_CPU, "cpu-max", "cpu.max", OPTIONAL_CPU_MAX, ""},
		{CGROUP_IO, "io-weight", "io.weight", -1, ""},
		{CGROUP_MEMORY, "slice-memory-max", "../memory.max", OPTIONAL_SLICE_MEMORY_MAX, ""},
		{CGROUP_CPU, "slice-cpu-max", "../cpu.max", OPTIONAL_SLICE_CPU_MAX, ""},
	};
	memcpy(setting, none, sizeof(none));
	number(setting[0].text, sizeof(setting[0].text), "", service->memory_max_bytes);
	number(setting[1].text, sizeof(setting[1].text), "", share->memory_high_bytes);
	number(setting[2].text, sizeof(setting[2].text), "", service->pids_max);
	number(setting[3].text, sizeof(setting[3].text), "", share->cpu_weight);
	if (share->cpu_quota_us > 0)
		snprintf(setting[4].text, sizeof(setting[4].text), "%u %u", share->cpu_quota_us,
			 share->cpu_period_us);
	number(setting[5].text, sizeof(setting[5].text), "default ", share->io_weight);
	number(setting[6].text, sizeof(setting[6].text), "", service->slice.memory_max_bytes);
	if (service->slice.cpu_max_percent > 0)
		snprintf(setting[7].text, sizeof(setting[7].text), "%u %u",
			 service->slice.cpu_max_percent * CGROUP_SLICE_PERCENT_US,
			 100 * CGROUP_SLICE_PERCENT_US);
}

/* A slice outlives the runs of its services, and with it a limit that was removed from the file. */
static void lift_slice_limits(int cgroup_fd, const struct slice *slice)
{
	if (slice->name && slice->memory_max_bytes == 0)
		kernel_file_write_at(cgroup_fd, "../memory.max", "max");
	if (slice->name && slice->cpu_max_percent == 0)
		kernel_file_write_at(cgroup_fd, "../cpu.max", "max");
}

int cgroup_resize_slice(int cgroup_fd, const struct slice *slice)
{
	char text[32] = "max";

	number(text, sizeof(text), "", slice->memory_max_bytes);
	return kernel_file_write_at(cgroup_fd, "../memory.max", text) < 0 && errno != ENOENT ? -1
											     : 0;
}

static void say_missing(struct cgroup_tree *tree, enum cgroup_controller which)
{
	if (!tree->said[which])
		log_warnx("no %s controller for our cgroups: %s no effect", controller[which].name,
			  controller[which].keys);
	tree->said[which] = true;
}

/*
 * io.weight is the cost model's (blk-iocost), io.bfq.weight that of the BFQ scheduler, where 1000
 * is the most; which of them rules depends on the disk, and a kernel may have either or both.
 */
static int weigh_io(int cgroup_fd, const char *text, uint32_t weight)
{
	char bfq[32];
	int result = kernel_file_write_at(cgroup_fd, "io.weight", text);
	if (result < 0 && errno != ENOENT)
		return -1;
	snprintf(bfq, sizeof(bfq), "default %u",
		 weight <= 100 ? weight : 100 + (weight - 100) / 11);
	return kernel_file_write_at(cgroup_fd, "io.bfq.weight", bfq) == 0 ? 0 : result;
}

/* Among cgroups the `nice` of the processes in them does not count. */
static int weigh_nice(int cgroup_fd, const struct service_def *service)
{
	char text[16];

	if (service->nice == 0 || service->share.cpu_weight != 0)
		return 0;
	snprintf(text, sizeof(text), "%d", service->nice);
	return kernel_file_write_at(cgroup_fd, "cpu.weight.nice", text) < 0 && errno != ENOENT ? -1
											       : 0;
}

int cgroup_limit(struct cgroup_tree *tree, int cgroup_fd, const struct service_def *service,
		 const char **key)
{
	struct setting setting[SETTINGS];
	settings_of(service, setting);
	lift_slice_limits(cgroup_fd, &service->slice);
	/* After a failure, that user gets an error when it tries. */
	if (service->slice.freezer)
		fchownat(cgroup_fd, "../cgroup.freeze", service->slice.freezer, (gid_t)-1, 0);
	for (size_t i = 0; i < SETTINGS; i++) {
		const struct setting *s = &setting[i];
		if (s->text[0] == '\0')
			continue;
		*key = s->key;
		if (tree->has[s->controller] &&
		    (s->controller == CGROUP_IO
			     ? weigh_io(cgroup_fd, s->text, service->share.io_weight)
			     : kernel_file_write_at(cgroup_fd, s->file, s->text)) == 0)
			continue;
		if (tree->has[s->controller] && errno != ENOENT)
			return -1;
		if (s->limit >= 0 && !(service->optional >> s->limit & 1)) {
			errno = ENOTSUP;
			return -1;
		}
		if (tree->fd >= 0) /* else that is said */
			say_missing(tree, s->controller);
	}
	if (tree->has[CGROUP_CPU] && weigh_nice(cgroup_fd, service) < 0) {
		*key = "nice";
		return -1;
	}
	/* Since Linux 4.19. */
	if (tree->has[CGROUP_MEMORY] && !service->prefork &&
	    kernel_file_write_at(cgroup_fd, "memory.oom.group", "1") < 0 && errno != ENOENT) {
		*key = "memory-max";
		return -1;
	}
	return 0;
}

enum cgroup_oom cgroup_oom(int cgroup_fd)
{
	char text[512];
	if (small_file_read(cgroup_fd, "memory.events", text, sizeof(text)) < 0)
		return CGROUP_OOM_NONE;
	if (str_number_after(text, "oom_kill ") == 0)
		return CGROUP_OOM_NONE;
	if (str_number_after(text, "oom ") > 0)
		return CGROUP_OOM_OWN;
	/* Without a slice that is the tree, which has no limit. */
	small_file_read(cgroup_fd, "../memory.events.local", text, sizeof(text));
	return str_number_after(text, "oom ") > 0 ? CGROUP_OOM_SLICE : CGROUP_OOM_OTHER;
}

const char *cgroup_oom_name(enum cgroup_oom oom)
{
	if (oom == CGROUP_OOM_OWN)
		return "memory-max";
	return oom == CGROUP_OOM_SLICE ? "slice-memory-max" : "of the machine";
}

int cgroup_oom_open(int cgroup_fd)
{
	return openat(cgroup_fd, "memory.events", O_RDONLY | O_CLOEXEC);
}

unsigned long cgroup_oom_count(int oom_fd)
{
	char text[512];
	ssize_t n = pread(oom_fd, text, sizeof(text) - 1, 0);
	text[n < 0 ? 0 : n] = '\0';
	return str_number_after(text, "oom_kill ");
}

int cgroup_events_open(int cgroup_fd)
{
	return openat(cgroup_fd, "cgroup.events", O_RDONLY | O_CLOEXEC);
}

int cgroup_events_read(int events_fd)
{
	char text[128];
	ssize_t n = pread(events_fd, text, sizeof(text) - 1, 0);
	if (n < 0)
		return -1;
	text[n] = '\0';
	const char *found = strstr(text, "populated ");
	if (!found) {
		errno = EPROTO;
		return -1;
	}
	return found[sizeof("populated ") - 1] == '1';
}

int64_t cgroup_cpu_us(int cgroup_fd)
{
	char text[512];
	long long usage_us;
	small_file_read(cgroup_fd, "cpu.stat", text, sizeof(text));
	return sscanf(text, "usage_usec %lld", &usage_us) == 1 ? usage_us : -1;
}

int cgroup_populated(int cgroup_fd)
{
	int fd = cgroup_events_open(cgroup_fd);
	if (fd < 0)
		return -1;
	return fd_close(fd, cgroup_events_read(fd));
}

/*
 * Calls act for each process in cgroup.procs until it returns false. -1 with errno when the file
 * cannot be read. Lines are read by a stream-less loop over one buffer: PID 1 allocates nothing
 * here.
 */
static int each_process(int cgroup_fd, bool (*act)(pid_t pid, void *context), void *context)
{
	int fd = openat(cgroup_fd, "cgroup.procs", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	char text[PROCS_BYTES];
	pid_t pid = 0;
	bool more = true;
	ssize_t n = 0;
	while (more && (n = read(fd, text, sizeof(text))) > 0) {
		for (ssize_t i = 0; more && i < n; i++) {
			if (text[i] >= '0' && text[i] <= '9') {
				pid = pid * 10 + (text[i] - '0');
			} else if (pid > 0) { /* 0: a process outside our PID namespace */
				more = act(pid, context);
				pid = 0;
			}
		}
	}
	return fd_close(fd, n < 0 ? -1 : 0);
}

static bool is_pid(pid_t pid, void *context)
{
	pid_t *wanted = context;
	if (pid != *wanted)
		return true;
	*wanted = 0;
	return false;
}

bool cgroup_contains(int cgroup_fd, pid_t pid)
{
	return pid > 0 && each_process(cgroup_fd, is_pid, &pid) == 0 && pid == 0;
}

static bool is_that(pid_t pid, void *context)
{
	pid_t *than = context;
	if (pid == *than)
		return true;
	*than = 0;
	return false;
}

bool cgroup_has_more(int cgroup_fd, pid_t than)
{
	return each_process(cgroup_fd, is_that, &than) == 0 && than == 0;
}

struct signalling {
	int cgroup_fd, signal_number, count;
};

/*
 * A number read from cgroup.procs may belong to another process by now. The pidfd pins whoever has
 * it; if the number is still in the cgroup after that, the pinned process is the one meant.
 */
static bool signal_process(pid_t pid, void *context)
{
	struct signalling *s = context;
	int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
	if (pidfd < 0) {
		/* An old kernel, or the filter of a container. */
		if ((errno == ENOSYS || errno == EPERM) && cgroup_contains(s->cgroup_fd, pid) &&
		    kill(pid, s->signal_number) == 0)
			s->count++;
		return true;
	}
	if (cgroup_contains(s->cgroup_fd, pid) &&
	    syscall(SYS_pidfd_send_signal, pidfd, s->signal_number, NULL, 0) == 0)
		s->count++;
	close(pidfd);
	return true;
}

int cgroup_signal(int cgroup_fd, int signal_number)
{
	struct signalling s = {cgroup_fd, signal_number, 0};
	return each_process(cgroup_fd, signal_process, &s) < 0 ? -1 : s.count;
}

struct pending {
	uint64_t mask;
	bool found;
};

static uint64_t signal_set(const char *status, const char *field)
{
	const char *at = strstr(status, field);

	return at ? strtoull(at + strlen(field), NULL, 16) : 0;
}

static bool look_for_pending(pid_t pid, void *context)
{
	struct pending *pending = context;
	char status[4096];

	small_file_readf(status, sizeof(status), "/proc/%d/status", (int)pid);
	pending->found |= (signal_set(status, "\nShdPnd:") & ~signal_set(status, "\nSigBlk:") &
			   pending->mask) != 0;
	return !pending->found;
}

bool cgroup_signal_is_pending(int cgroup_fd, int signal_number)
{
	struct pending pending = {.mask = 1ULL << (signal_number - 1)};

	each_process(cgroup_fd, look_for_pending, &pending);
	return pending.found;
}

/* Before Linux 5.14: a process that forks while it is being read escapes one round, so go on until
 * a round finds nobody. */
static int kill_each(int cgroup_fd)
{
	for (int round = 0; round < KILL_ROUNDS; round++) {
		int count = cgroup_signal(cgroup_fd, SIGKILL);
		if (count < 0)
			return -1;
		if (count == 0)
			return 0;
	}
	/* Dying ones stay listed until they are gone: cgroup.events will tell, or the caller calls
	 * again. */
	return 0;
}

int cgroup_kill(int cgroup_fd)
{
	if (kernel_file_write_at(cgroup_fd, "cgroup.kill", "1") == 0)
		return 0;
	if (errno != ENOENT)
		return -1;
	return kill_each(cgroup_fd);
}

int cgroup_remove(struct cgroup_tree *tree, const char *service)
{
	return unlinkat(tree->fd, service, AT_REMOVEDIR);
}

void cgroup_remove_slice(struct cgroup_tree *tree, const struct service_def *service)
{
	char name[CGROUP_NAME_BYTES];

	if (!service->slice.name)
		return;
	snprintf(name, sizeof(name), CGROUP_SLICE "%s", service->slice.name);
	unlinkat(tree->fd, name, AT_REMOVEDIR);
}
