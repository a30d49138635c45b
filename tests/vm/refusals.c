/* /init of a small VM: a user is refused by the quota or the disk. Prints what remains of it. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <limits.h>
#include <sys/quota.h>
#include <sys/statvfs.h>
#include <sys/wait.h>

#include "tests/vm/small_vm.h"

#define DISK	  "/dev/vda"
#define USER	  1001
#define CLUSTER	  4096
#define SECTOR	  512
#define FILE_SIZE (CLUSTER - 100) /* too large for the inode, so it takes the whole quota */

static alignas(CLUSTER) char bytes[2 * CLUSTER];

static void print_usage(const char *when)
{
	struct dqblk quota;

	need(quotactl(QCMD(Q_GETQUOTA, USRQUOTA), DISK, USER, (char *)&quota) == 0, "usage");
	printf("%s %lld %lld\n", when, (long long)quota.dqb_curspace,
	       (long long)quota.dqb_curinodes);
}

static int make_file(const char *path)
{
	const int fd = open(path, O_RDWR | O_CREAT, 0644);

	memset(bytes, 'x', sizeof(bytes));
	need(fd >= 0 && write(fd, bytes, FILE_SIZE) == FILE_SIZE, path);
	return fd;
}

/* The first sector fits the file's cluster. */
static void refuse_direct_write(int fd)
{
	need(fcntl(fd, F_SETFL, O_DIRECT) == 0 &&
		     pwrite(fd, bytes, sizeof(bytes), CLUSTER - SECTOR) < 0 && errno == EDQUOT,
	     "a refused direct write");
}

static void direct(void)
{
	const int fd = make_file("direct");

	refuse_direct_write(fd);
	need(ftruncate(fd, CLUSTER) == 0 && pread(fd, bytes, CLUSTER, 0) == CLUSTER, "extend");
	printf("tail %d\n", bytes[FILE_SIZE]);
	need(close(fd) == 0 && unlink("direct") == 0, "unlink");
	print_usage("direct");
}

static void symbolic_link(void)
{
	const int fd = make_file("filler");

	bytes[PATH_MAX - 1] = '\0';
	need(symlink(bytes, "link") < 0 && errno == EDQUOT, "a refused link");
	close(fd);
	print_usage("symlink");
}

/* Returns false at the first refusal. 15 such names do not fit the inode. */
static bool add_names(const char *directory)
{
	char path[PATH_MAX];

	for (int i = 0; i < 15; i++) {
		sprintf(path, "%s/%0*d", directory, NAME_MAX, i);
		if (link("ballast", path) < 0)
			return false;
	}
	return true;
}

/* Clusters that the running transaction has freed can be reserved, but not yet taken. */
static void directory(void)
{
	const int fd = open("ballast", O_WRONLY | O_CREAT, 0644);
	struct statvfs space;
	off_t end = 0;

	need(mkdir("first", 0755) == 0 && mkdir("second", 0755) == 0 && add_names("first"),
	     "names");
	for (off_t step = 4 << 20; step >= CLUSTER; step /= 32)
		while (fallocate(fd, 0, end, step) == 0)
			end += step;
	need(ftruncate(fd, end - 4 * CLUSTER) == 0, "truncate");
	while (statvfs(".", &space) == 0 && space.f_bfree < 4)
		usleep(100000);
	need(!add_names("second") && errno == ENOSPC && ftruncate(fd, 0) == 0, "a refused name");
	struct stat first;
	need(stat("first", &first) == 0, "stat");
	printf("first %lld\n", (long long)first.st_blocks * SECTOR);
	print_usage("directory");
}

int main(int argc, char **argv)
{
	struct dqblk limit = {.dqb_bhardlimit = CLUSTER / 1024, .dqb_valid = QIF_BLIMITS};

	start_machine();
	need(argc == 2, "direct, symlink or directory");
	if (strcmp(argv[1], "directory") == 0)
		limit.dqb_bhardlimit = 0;
	mkdir("/data", 0755);
	need(mount(DISK, "/data", "ocfs2", 0, "heartbeat=none,commit=3600") == 0 &&
		     chmod("/data", 0777) == 0 && chdir("/data") == 0,
	     "mount");
	need(quotactl(QCMD(Q_QUOTAON, USRQUOTA), DISK, 0, NULL) == 0 &&
		     quotactl(QCMD(Q_SETQUOTA, USRQUOTA), DISK, USER, (char *)&limit) == 0,
	     "quota");
	if (fork() == 0) {
		need(setuid(USER) == 0, "user");
		if (strcmp(argv[1], "direct") == 0)
			direct();
		else if (strcmp(argv[1], "symlink") == 0)
			symbolic_link();
		else
			directory();
		return 0;
	}
	wait(NULL);
	puts("ENDED");
	finish();
}
