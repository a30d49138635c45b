#include "src/process/surroundings.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* linux/mount.h, since 5.12 */
#define ATTR_READ_ONLY	  0x1ULL
#define ATTR_NO_EXECUTE	  0x8ULL
#define RECURSIVE	  0x8000U
#define SYS_MOUNT_SETATTR 442

#define TMP_BYTES_PER_INODE 4096

/* One mount for all three. */
#define PROC_BITS (1u << CAGE_PROC_SUBSET | 1u << CAGE_PROTECT_PROC | 1u << CAGE_PID)

static bool is_on(const struct service_def *service, enum cage_bit bit)
{
	return service->cage.on >> bit & 1;
}

/* A new network namespace has a loopback interface that is down. */
static int private_network(void)
{
	if (unshare(CLONE_NEWNET) < 0)
		return -1;
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -1;
	struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP | IFF_RUNNING};
	int result = ioctl(fd, SIOCSIFFLAGS, &request);
	close(fd);
	return result;
}

/*
 * A slave: mounts and, above all, unmounts of the node go on to reach the service (a copy of a
 * mount that stays behind would keep its filesystem busy for ever), nothing goes the other way.
 * Where the node's mounts are private, the copies are too.
 */
static int own_mounts(void)
{
	if (unshare(CLONE_NEWNS) < 0)
		return -1;
	return mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL);
}

/* The last part of `path` if that is directly in `directory`, else NULL. */
static const char *name_in(const char *directory, const char *path)
{
	const size_t length = strlen(directory);

	if (strncmp(path, directory, length) != 0 || path[length] != '/')
		return NULL;
	return path[length + 1] && !strchr(path + length + 1, '/') ? path + length + 1 : NULL;
}

static int make_bind(const char *source, const char *path)
{
	return mkdir(path, 0555) < 0 ? -1 : mount(source, path, NULL, MS_BIND | MS_REC, NULL);
}

/* `link` is PATH=TARGET. Nothing happens unless PATH is below the directory. */
static int make_link(const char *directory, const char *link,
		     int (*make)(const char *target, const char *path))
{
	const size_t above = strlen(directory), length = strcspn(link, "=");
	char path[PATH_MAX];

	if (length <= above || !link[length] || strncmp(link, directory, above) != 0 ||
	    link[above] != '/')
		return 0;
	snprintf(path, sizeof(path), "%.*s", (int)length, link);
	for (char *slash = path + above; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		if (mkdir(path, 0) < 0 ? errno != EEXIST : chmod(path, 0555) < 0)
			return -1;
	}
	return make(link + length + 1, path);
}

/* Covers a directory with an empty one, in which only its `links`, `binds` and `writable`
 * subdirectories appear. */
static int hide_directory(const char *path, const struct service_def *service)
{
	const struct words *writable = &service->cage.writable;
	const unsigned long flags = MS_NOSUID | MS_NODEV | MS_NOEXEC;

	/* The working directory stays the covered one. */
	if (chdir(path) < 0 || mount("hidden", path, "tmpfs", flags, "mode=0555,size=4k") < 0)
		return -1;
	for (size_t i = 0; i < service->links.count; i++)
		if (make_link(path, service->links.word[i], symlink) < 0)
			return -1;
	for (size_t i = 0; i < service->binds.count; i++)
		if (make_link(path, service->binds.word[i], make_bind) < 0)
			return -1;
	for (size_t i = 0; i < writable->count; i++) {
		const char *kept = writable->word[i], *name = name_in(path, kept);
		if (name && make_bind(name, kept) < 0 && errno != ENOENT && errno != EEXIST)
			return -1;
	}
	return chdir("/") < 0 ? -1 : mount(NULL, path, NULL, MS_REMOUNT | MS_RDONLY | flags, NULL);
}

/* A directory becomes empty, a file reads as /dev/null does. What is not there need not be hidden.
 */
static int hide(const char *path, const struct service_def *service)
{
	struct stat st;
	if (stat(path, &st) < 0)
		return errno == ENOENT ? 0 : -1;
	if (S_ISDIR(st.st_mode))
		return hide_directory(path, service);
	return mount("/dev/null", path, NULL, MS_BIND, NULL);
}

/* ATTR_… of a whole tree of mounts, whatever filesystems they are of. */
static int change_mounts(const char *path, uint64_t set, uint64_t clear)
{
	const struct {
		uint64_t set, clear, propagation, userns;
	} change = {set, clear, 0, 0};
	return (int)syscall(SYS_MOUNT_SETATTR, AT_FDCWD, path, RECURSIVE, &change, sizeof(change));
}

/* A mount of its own, so that it can differ from what is around it. What is not there cannot be
 * written. */
static int set_apart(const char *path)
{
	int result = mount(path, path, NULL, MS_BIND | MS_REC, NULL);
	return result < 0 && errno == ENOENT ? 0 : result;
}

static int set_writable(const char *path)
{
	int result = change_mounts(path, 0, ATTR_READ_ONLY);
	return result < 0 && errno == ENOENT ? 0 : result;
}

/* What it writes there must not become code by being mapped. */
static int set_writable_data(const char *path)
{
	int result = change_mounts(path, ATTR_NO_EXECUTE, ATTR_READ_ONLY);
	return result < 0 && errno == ENOENT ? 0 : result;
}

static int protect(const char *path)
{
	if (access(path, F_OK) < 0)
		return errno == ENOENT ? 0 : -1;
	return set_apart(path) < 0 ? -1 : change_mounts(path, ATTR_READ_ONLY, 0);
}

/* NULL if that is too long for a path. */
static const char *runtime_path(char *buffer, size_t bytes, const char *runtime_dir,
				const char *name)
{
	size_t above = strlen(runtime_dir), length = strlen(name);

	if (above + length + 2 > bytes) {
		errno = ENAMETOOLONG;
		return NULL;
	}
	memcpy(buffer, runtime_dir, above);
	buffer[above] = '/';
	memcpy(buffer + above + 1, name, length + 1);
	return buffer;
}

/* `change` each directory that stays writable. */
static int each_writable(const struct service_def *service, const char *runtime_dir,
			 int (*change)(const char *path), uint32_t *index)
{
	const struct words *named = &service->cage.writable, *made = &service->runtime_directories;
	char buffer[PATH_MAX];

	for (*index = 0; *index < named->count; ++*index) {
		if (change(named->word[*index]) < 0)
			return -1;
	}
	for (; *index < named->count + made->count; ++*index) {
		const char *path = runtime_path(buffer, sizeof(buffer), runtime_dir,
						made->word[*index - named->count]);
		if (!path || change(path) < 0)
			return -1;
	}
	*index = 0;
	return 0;
}

/* Its files and inodes count against the slice's memory, and must leave room for the processes. */
static int private_tmp(const struct service_def *service)
{
	const unsigned long long bytes = service->slice.memory_max_bytes / 4;
	unsigned long no_execute = is_on(service, CAGE_WRITE_EXECUTE) ? MS_NOEXEC : 0;
	char options[80] = "mode=1777,size=25%";

	if (bytes > 0)
		snprintf(options, sizeof(options), "mode=1777,size=%llu,nr_inodes=%llu", bytes,
			 bytes / TMP_BYTES_PER_INODE + 1);
	return mount("tmp", "/tmp", "tmpfs", MS_NOSUID | MS_NODEV | no_execute, options);
}

/*
 * What every program may expect, and nothing that leads to the hardware. The nodes are made, not
 * bound, so that no mount of the node's /dev is left below; nobody can add to them afterwards.
 */
static int private_dev(void)
{
	static const struct {
		const char *path;
		unsigned major, minor;
	} nodes[] = {{"/dev/null", 1, 3},   {"/dev/zero", 1, 5},    {"/dev/full", 1, 7},
		     {"/dev/random", 1, 8}, {"/dev/urandom", 1, 9}, {"/dev/tty", 5, 0}};
	static const char *const links[][2] = {{"/proc/self/fd", "/dev/fd"},
					       {"/proc/self/fd/0", "/dev/stdin"},
					       {"/proc/self/fd/1", "/dev/stdout"},
					       {"/proc/self/fd/2", "/dev/stderr"}};
	bool made = true;

	if (mount("dev", "/dev", "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=0755,nr_inodes=16,size=4k") <
	    0)
		return -1;
	for (size_t i = 0; made && i < sizeof(nodes) / sizeof(nodes[0]); i++)
		made = mknod(nodes[i].path, S_IFCHR, makedev(nodes[i].major, nodes[i].minor)) ==
			       0 &&
		       chmod(nodes[i].path, 0666) == 0;
	for (size_t i = 0; made && i < sizeof(links) / sizeof(links[0]); i++)
		made = symlink(links[i][0], links[i][1]) == 0;
	if (made && mount(NULL, "/dev", NULL,
			  MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NOEXEC, NULL) == 0)
		return 0;
	int error = errno;
	umount2("/dev", MNT_DETACH);
	errno = error;
	return -1;
}

/* Before Linux 5.8 its options were the same for all mounts of a process namespace; the names of
 * hidepid's values are as old as their being apart, so that an older kernel refuses. */
static int own_proc(const struct service_def *service)
{
	const char *hide_pid = service->cage.protect_proc;
	char options[64];

	snprintf(options, sizeof(options), "%s%s%s", hide_pid ? "hidepid=" : "",
		 hide_pid ? hide_pid : "",
		 !is_on(service, CAGE_PROC_SUBSET) ? ""
		 : hide_pid			   ? ",subset=pid"
						   : "subset=pid");
	return mount("proc", "/proc", "proc",
		     MS_NOSUID | MS_NODEV | MS_NOEXEC |
			     (is_on(service, CAGE_READ_ONLY_ROOT) ? MS_RDONLY : 0),
		     options);
}

/*
 * `root = empty` is OpenBSD's /var/empty: a directory of root's, in which nobody else can make
 * anything. Without capabilities and without a directory descriptor there is no way out of it.
 */
static int change_root(const char *root, const char *run_dir)
{
	if (strcmp(root, "empty") == 0) {
		int run = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (run < 0)
			return -1;
		if (mkdirat(run, "empty", 0555) < 0 && errno != EEXIST)
			return -1;
		int fd = openat(run, "empty", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd < 0 || fchdir(fd) < 0)
			return -1;
		close(fd);
		close(run);
	} else if (chdir(root) < 0) {
		return -1;
	}
	return chroot(".") < 0 ? -1 : chdir("/");
}

static int separate(const struct service_def *service, struct sandbox_failure *failure)
{
	static const struct {
		enum cage_bit bit;
		enum spawn_stage stage;
		int flag;
	} kinds[] = {{CAGE_IPC, STAGE_PRIVATE_IPC, CLONE_NEWIPC},
		     {CAGE_UTS, STAGE_PRIVATE_UTS, CLONE_NEWUTS},
		     {CAGE_CGROUP, STAGE_PRIVATE_CGROUP, CLONE_NEWCGROUP}};

	if (service->private_network)
		STEP_OR(OPTIONAL_NETWORK, STAGE_NETWORK, private_network());
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		if (is_on(service, kinds[i].bit))
			STEP_OF((int)kinds[i].bit, kinds[i].stage, unshare(kinds[i].flag));
	}
	return 0;
}

/* Read only, the whole tree; only then is what was set apart opened again. */
static int lock_root(const struct service_def *service, const char *runtime_dir,
		     struct sandbox_failure *failure)
{
	const int bit = CAGE_READ_ONLY_ROOT;

	STEP(STAGE_WRITABLE, each_writable(service, runtime_dir, set_apart, &failure->index));
	failure->stage = STAGE_READ_ONLY_ROOT;
	if (change_mounts("/", ATTR_READ_ONLY, 0) < 0)
		return service->cage.optional >> bit & 1 ? 0 : -1;
	STEP(STAGE_WRITABLE,
	     each_writable(service, runtime_dir,
			   is_on(service, CAGE_WRITE_EXECUTE) ? set_writable_data : set_writable,
			   &failure->index));
	return 0;
}

/* Whether it runs as well where it can have no mounts of its own. */
static bool mounts_optional(const struct service_def *service)
{
	const uint32_t cage = PROC_BITS | 1u << CAGE_DEV | 1u << CAGE_READ_ONLY_ROOT;
	const uint32_t needed = (service->hidden.count > 0 ? 1u << OPTIONAL_HIDDEN : 0) |
				(service->private_tmp ? 1u << OPTIONAL_TMP : 0);
	return !(needed & ~service->optional) &&
	       !(service->cage.on & cage & ~service->cage.optional);
}

int surroundings_shape(const struct service_def *service, const char *run_dir,
		       const char *runtime_dir, struct sandbox_failure *failure)
{
	/* In an empty root there is nothing to hide, nothing to write, and no /tmp. */
	bool empty = service->root && strcmp(service->root, "empty") == 0;
	bool hides = service->hidden.count > 0 && !empty, tmp = service->private_tmp && !empty;
	bool locked = is_on(service, CAGE_READ_ONLY_ROOT) && !empty;
	bool dev = is_on(service, CAGE_DEV) && !empty;
	bool subset = is_on(service, CAGE_PROC_SUBSET), guarded = is_on(service, CAGE_PROTECT_PROC);
	/* The node's /proc would show it other processes than its own, by other numbers. */
	bool proc = (subset || guarded || is_on(service, CAGE_PID)) && !empty;
	const struct words *kept = &service->cage.read_only;
	bool keeps = kept->count > 0 && !empty;

	if (separate(service, failure) < 0)
		return -1;
	if ((hides || tmp || locked || dev || proc || keeps) && own_mounts() < 0) {
		failure->stage = STAGE_MOUNT_NAMESPACE;
		if (keeps || !mounts_optional(service))
			return -1;
		hides = tmp = locked = dev = proc = false;
	}
	/* Before the root changes: hidden and writable paths are the node's. */
	for (size_t i = 0; hides && i < service->hidden.count; i++) {
		failure->index = (uint32_t)i;
		STEP_OR(OPTIONAL_HIDDEN, STAGE_HIDDEN, hide(service->hidden.word[i], service));
	}
	failure->index = 0;
	if (locked && lock_root(service, runtime_dir, failure) < 0)
		return -1;
	if (service->root)
		STEP_OR(OPTIONAL_ROOT, STAGE_ROOT, change_root(service->root, run_dir));
	/* After it: these are the ones that the service sees. */
	if (tmp)
		STEP_OR(OPTIONAL_TMP, STAGE_PRIVATE_TMP, private_tmp(service));
	if (dev)
		STEP_OF(CAGE_DEV, STAGE_PRIVATE_DEV, private_dev());
	if (proc)
		STEP_OF(sandbox_optional_one(&service->cage, PROC_BITS), STAGE_PROC,
			own_proc(service));
	for (size_t i = 0; keeps && i < kept->count; i++) {
		failure->index = (uint32_t)i;
		STEP(STAGE_READ_ONLY, protect(kept->word[i]));
	}
	failure->index = 0;
	STEP(STAGE_DIRECTORY, chdir(service->directory ? service->directory : "/"));
	return 0;
}
