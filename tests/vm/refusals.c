/* /init of a small VM: a user at the quota is refused in several ways. Prints what remains of it. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <limits.h>
#include <sys/quota.h>
#include <sys/wait.h>

#include "tests/vm/small_vm.h"

#define DISK	  "/dev/vda"
#define USER	  1001
#define CLUSTER	  4096
#define SECTOR	  512
#define FILE_SIZE (CLUSTER - 100) /* too large for the inode, so it takes the whole quota */

static _Alignas(CLUSTER) char bytes[2 * CLUSTER];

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

int main(int argc, char **argv)
{
	struct dqblk limit = {.dqb_bhardlimit = CLUSTER / 1024, .dqb_valid = QIF_BLIMITS};

	start_machine();
	need(argc == 2, "direct or symlink");
	mkdir("/data", 0755);
	need(mount(DISK, "/data", "ocfs2", 0, "heartbeat=none") == 0 && chmod("/data", 0777) == 0 &&
		     chdir("/data") == 0,
	     "mount");
	need(quotactl(QCMD(Q_QUOTAON, USRQUOTA), DISK, 0, NULL) == 0 &&
		     quotactl(QCMD(Q_SETQUOTA, USRQUOTA), DISK, USER, (char *)&limit) == 0,
	     "quota");
	if (fork() == 0) {
		need(setuid(USER) == 0, "user");
		(strcmp(argv[1], "direct") == 0 ? direct : symbolic_link)();
		return 0;
	}
	wait(NULL);
	puts("ENDED");
	finish();
}
