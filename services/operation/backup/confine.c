#include "services/operation/backup/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <sys/capability.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/backup/task.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/kernel/kernel_file.h"
#include "src/process/landlock.h"

static bool write_map(pid_t pid, const char *file, unsigned first)
{
	return kernel_file_writef(task_text("0 %u %u\n", first, PARKED_USER), "/proc/%d/%s", pid,
				  file) == 0;
}

/* Only a process outside the namespace can map more than one uid. */
static int enter_namespace(void)
{
	const pid_t self = getpid();
	int entered[2];

	if (pipe2(entered, O_CLOEXEC) < 0)
		return -1;
	const pid_t helper = fork();
	if (helper == 0) {
		close(entered[1]);
		_exit(read(entered[0], &(char){0}, 1) != 0 ||
		      !write_map(self, "uid_map", PARKED_USER) || !write_map(self, "gid_map", 0));
	}
	if (fd_close(entered[1], unshare(CLONE_NEWUSER)) < 0)
		return -1;
	errno = EPERM;
	return subprocess_wait(helper) == 0 ? setresuid(0, 0, 0) : -1;
}

static int become_reader(void)
{
	cap_t reading = cap_from_text("cap_dac_read_search=eip");

	return !reading || setresuid(READER_USER, READER_USER, READER_USER) < 0
		       ? -1
		       : cap_set_proc(reading);
}

int confine(const void *confinement)
{
	static const char *const system[] = {"/usr",
					     "/lib",
					     "/lib64",
					     "/dev",
					     "/etc/ssl",
					     "/etc/names",
					     "/etc/hosts",
					     "/etc/resolv.conf",
					     "/etc/nsswitch.conf",
					     "/etc/passwd",
					     "/etc/group",
					     "/etc/ld.so.cache"};
	const struct confinement *c = confinement;
	struct landlock_rule rule[3 + CONFINE_PATHS + sizeof(system) / sizeof(*system)] = {
		{c->write, LANDLOCK_WRITE},
		{CONFINE_TMP, LANDLOCK_WRITE},
		{"/dev/null", LANDLOCK_WRITE}};
	size_t count = 3;

	for (size_t i = 0; i < sizeof(system) / sizeof(*system); i++)
		rule[count++].path = system[i];
	for (size_t i = 0; i < CONFINE_PATHS; i++)
		rule[count++].path = c->read[i];
	if (chdir("/") < 0 || setgroups(0, NULL) < 0 ||
	    setresgid(READER_USER, READER_USER, READER_USER) < 0 ||
	    (c->parks ? enter_namespace() : become_reader()) < 0)
		return -1;
	return landlock_restrict(rule, count);
}

/* `owner`: the new user, or NULL to park. */
static int change_owner(void *owner, int fd, const char *name, int depth)
{
	const uid_t *user = owner;
	struct stat st;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == EIO ? 0 : -1; /* a damaged file is the reason for the restore */
	uid_t uid = st.st_uid;
	gid_t gid = st.st_gid;
	if (user) {
		uid = uid == PARKED_USER || uid == 0 ? 0 : *user;
		gid = gid >= SHARE_USER_DEFAULT ? *user : gid;
	} else if (uid < PARKED_USER && (S_ISDIR(st.st_mode) || st.st_nlink == 1)) {
		uid += PARKED_USER; /* another name of a file may still be in the site */
	}
	if ((uid != st.st_uid || gid != st.st_gid) &&
	    fchownat(fd, name, uid, gid, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	/* A site must not be able to prevent its restore by a deep tree. */
	if (!S_ISDIR(st.st_mode) || depth + 1 >= TREE_DEPTH_MAX)
		return 0;
	return tree_walk_below(fd, name, depth, owner, change_owner) < 0 && errno != EIO ? -1 : 0;
}

void confine_park(int fd)
{
	if (tree_walk(fd, 0, NULL, change_owner) < 0)
		fatal("change the owner of the old files");
}

void confine_unpark(int fd, uid_t user)
{
	if (tree_walk(fd, 0, &user, change_owner) < 0)
		fatal("change the owner of the new files");
}
