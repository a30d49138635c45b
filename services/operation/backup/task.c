#include "services/operation/backup/task.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <string.h>
#include <signal.h>
#include <stdlib.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/tree.h"
#include "src/syntax/file.h"
#include "src/base/subprocess.h"

char *task_text(const char *format, ...)
{
	char *text = NULL;
	va_list arguments;

	va_start(arguments, format);
	const int length = vasprintf(&text, format, arguments);
	va_end(arguments);
	return allocated(length < 0 ? NULL : text);
}

bool task_exists(const char *path)
{
	struct stat st;

	if (lstat(path, &st) == 0)
		return true;
	if (errno != ENOENT)
		fatal("look for %s", path);
	return false;
}

void task_make(const char *directory, mode_t mode, uid_t owner)
{
	if ((mkdir(directory, 0700) < 0 && errno != EEXIST) || chown(directory, owner, 0) < 0 ||
	    chmod(directory, mode) < 0)
		fatal("make %s", directory);
}

int task_open(const char *directory)
{
	const int fd = tree_open(AT_FDCWD, directory);

	if (fd < 0)
		fatal("open %s", directory);
	return fd;
}

void task_remove(const char *path)
{
	if (tree_remove(AT_FDCWD, path) < 0)
		fatal("remove %s", path);
}

void task_rename(const char *from, const char *to)
{
	if (rename(from, to) < 0)
		fatal("rename %s to %s", from, to);
}

void task_write(const char *path, const char *text, mode_t mode)
{
	if (replace_file(AT_FDCWD, path, text, strlen(text),
			 &(struct replace_options){.mode = mode, .sync = true}) < 0)
		fatal("write %s", path);
}

char *task_read(const char *path)
{
	static struct arena arena;
	struct file_text file = {.text = ""};

	errno = file_read(&arena, path, &file);
	if (errno && errno != ENOENT)
		fatal("read %s", path);
	return errno ? task_text("%s", "") : task_text("%.*s", (int)file.size, file.text);
}

void task_sync(void)
{
	const int fd = task_open(DATA);

	if (fd_close(fd, syncfs(fd)) < 0)
		fatal("write to the disks");
}

/* -1: it is taken, and `how` has LOCK_NB. */
static int lock_file(const char *name, const char *ending, int how)
{
	char path[NAME_BYTES + 16];

	snprintf(path, sizeof(path), "/tmp/%s.%s", name, ending);
	const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd >= 0 && flock(fd, how) == 0)
		return fd;
	if (errno != EWOULDBLOCK)
		fatal("lock %s", path);
	return fd_close(fd, -1);
}

int task_lock(const char *site, bool wait)
{
	if (wait)
		task_claim(site);
	const int fd = lock_file(site, "lock", LOCK_EX | LOCK_NB);
	if (fd >= 0 || !wait)
		return fd;
	log_info("waiting for another command that works on %s", site);
	return lock_file(site, "lock", LOCK_EX);
}

void task_claim(const char *subject)
{
	lock_file(subject, "claim", LOCK_SH);
	lock_file(subject, "job", LOCK_SH);
}

void task_begin_job(const char *subject)
{
	lock_file(subject, "job", LOCK_EX);
}

bool task_is_claimed(const char *subject)
{
	const int fd = lock_file(subject, "claim", LOCK_EX | LOCK_NB);

	return fd < 0 || fd_close(fd, 0);
}

const struct cluster_share *task_site(const struct cluster *cluster, const char *name)
{
	const struct cluster_share *site = cluster_find_share(cluster, name);

	if (!site)
		fatalx("there is no site %s; `supervisor site list` shows them", name);
	return site;
}

pid_t task_fork(void)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid < 0)
		fatal("start a task");
	setpgid(pid, pid);
	if (pid == 0 && (!freopen("/dev/null", "r", stdin) || unsetenv("NOTIFY_SOCKET") < 0))
		fatal("leave the service's sockets");
	return pid;
}

void task_kill(pid_t pid)
{
	kill(-pid, SIGKILL);
	subprocess_wait(pid);
}
