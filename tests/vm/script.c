/*
 * /init of a small VM that runs the shell script /script (scripted.py). The script calls it again for
 * what BusyBox lacks:
 *
 *   /init as UID COMMAND…      runs the command as that user
 *   /init copy FROM TO AT      copy_file_range(2), as PHP's copy() does it
 *   /init list DIRECTORY       prints the names; fails if they cannot all be read
 *   /init resume DIRECTORY     reads half of the names, deletes all files, and reads on
 *   /init lock FILE            holds it locked, as an NFS server does (src/site/serving.h)
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dirent.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "tests/vm/small_vm.h"

static int fail(const char *what)
{
	perror(what);
	return 1;
}

static int copy(const char *from, const char *to, off_t at)
{
	const int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT, 0644);
	ssize_t copied;

	while ((copied = copy_file_range(in, NULL, out, &at, 1 << 30, 0)) > 0)
		;
	return copied < 0 || close(out) < 0 ? fail(to) : 0;
}

static int list(const char *path)
{
	DIR *directory = opendir(path);

	for (const struct dirent *entry; directory && (errno = 0, entry = readdir(directory));)
		puts(entry->d_name);
	return errno ? fail(path) : 0;
}

static int resume(const char *path)
{
	char entries[1024];
	const int fd = open(path, O_RDONLY | O_DIRECTORY);
	DIR *directory = opendir(path);

	if (!directory || syscall(SYS_getdents64, fd, entries, sizeof(entries)) <= 0)
		return fail(path);
	for (const struct dirent *entry; (entry = readdir(directory));)
		unlinkat(fd, entry->d_name, 0);
	return syscall(SYS_getdents64, fd, entries, sizeof(entries)) < 0 ? fail(path) : 0;
}

static int lock(const char *path)
{
	const int fd = open(path, O_WRONLY | O_CREAT, 0600);

	if (write(fd, "1\n", 2) == 2 && lockf(fd, F_LOCK, -2) == 0)
		pause();
	return fail(path);
}

static int run_as(uid_t user, char **command)
{
	if (setgid(user) == 0 && setuid(user) == 0)
		execvp(command[0], command);
	return fail(command[0]);
}

int main(int argc, char **argv)
{
	if (argc > 3 && strcmp(argv[1], "as") == 0)
		return run_as((uid_t)strtoul(argv[2], NULL, 10), argv + 3);
	if (argc == 5 && strcmp(argv[1], "copy") == 0)
		return copy(argv[2], argv[3], strtoll(argv[4], NULL, 10));
	if (argc == 3 && strcmp(argv[1], "list") == 0)
		return list(argv[2]);
	if (argc == 3 && strcmp(argv[1], "resume") == 0)
		return resume(argv[2]);
	if (argc == 3 && strcmp(argv[1], "lock") == 0)
		return lock(argv[2]);
	start_machine();
	loopback_up();
	const pid_t shell = fork();
	if (shell == 0)
		_exit(execl("/busybox", "busybox", "sh", "/script", NULL));
	while (wait(NULL) != shell)
		;
	puts("ENDED");
	finish();
}
