/*
 * The only program of a small VM (test_fatal_requests.py). It serves two sites to itself over NFS,
 * with the real `nfsd-watchdog`, and makes the directory of its argument in the first site
 * (fatal.c.in). The second site then renames a file between directories.
 *
 * With "local", a process of the server's machine makes "fatal-hang" instead.
 *
 * After the reset it runs `last-crash`, and powers off.
 */
#define _GNU_SOURCE
#include <glob.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "tests/vm/small_vm.h"

#define FOREVER "2147483647"
#define EXPORT	"9218 -2 -2"  /* a fixed id, no subtree check, any port; for nobody */
#define ROOT	"74754 -2 -2" /* the same, and only the exports below it can be entered */

static pid_t start_worker(const char *name, const char *argument)
{
	const pid_t pid = fork();

	if (pid == 0) {
		execl("/supervisor", "supervisor", "worker", name, argument, (char *)NULL);
		need(0, name);
	}
	return pid;
}

/* The local disk stands in for an idle DRBD. */
static void prepare_workers(void)
{
	need(symlink("vda", "/dev/drbd0") == 0, "/dev/drbd0");
	need(mount("/idle", "/proc/drbd", NULL, MS_BIND, NULL) == 0, "/proc/drbd");
	setenv("SUPERVISOR_CONFIG", "/", 1);
	setenv("SUPERVISOR_NODE", "data1", 1);
}

static void mount_site(const char *source, const char *place)
{
	mkdir(place, 0755);
	need(mount(source, place, "nfs4", 0, "addr=127.0.0.1,clientaddr=127.0.0.1,vers=4.2,hard") ==
		     0,
	     source);
}

static void serve(void)
{
	need(mount("nfsd", "/proc/fs/nfsd", "nfsd", 0, NULL) == 0, "mount nfsd");
	put("/proc/fs/nfsd/versions", "-2 -3 +4 +4.1 +4.2\n");
	put("/proc/net/rpc/auth.unix.ip/channel", "nfsd 127.0.0.1 " FOREVER " all\n");
	put("/proc/net/rpc/nfsd.export/channel", "all /data " FOREVER " " ROOT " 0\n");
	put("/proc/net/rpc/nfsd.export/channel", "all /data/first " FOREVER " " EXPORT " 7\n");
	put("/proc/net/rpc/nfsd.export/channel", "all /data/second " FOREVER " " EXPORT " 8\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x00000000 " FOREVER " /data\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x07000000 " FOREVER " /data/first\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x08000000 " FOREVER " /data/second\n");
	/* Nobody keeps records of clients here, so the grace period cannot be ended early. */
	put("/proc/fs/nfsd/nfsv4leasetime", "10\n");
	put("/proc/fs/nfsd/nfsv4gracetime", "10\n");
	put("/proc/fs/nfsd/threads", "4\n");
	mount_site("127.0.0.1:/first", "/first");
	mount_site("127.0.0.1:/second", "/second");
}

static void rename_for_ever(void)
{
	for (;; usleep(200000)) {
		rename("/second/moved", "/second/below/moved");
		rename("/second/below/moved", "/second/moved");
	}
}

/* Until the task of that name has not been scheduled for five seconds. */
static void await_stall(const char *name)
{
	char text[4096], before[4096] = "";
	glob_t all;

	for (;; sleep(5)) {
		glob("/proc/[0-9]*/sched", 0, NULL, &all);
		for (size_t i = 0; i < all.gl_pathc; i++) {
			const int fd = open(all.gl_pathv[i], O_RDONLY);
			const ssize_t length = read(fd, text, sizeof(text) - 1);
			close(fd);
			text[length < 0 ? 0 : length] = '\0';
			char *statistics = strstr(text, "se.load.weight"); /* these decay */
			if (!statistics || strncmp(text, name, strlen(name)) != 0)
				continue;
			*statistics = '\0';
			if (strcmp(text, before) == 0)
				return;
			memcpy(before, text, sizeof(before));
		}
		globfree(&all);
	}
}

/* load_modules() gives no options. */
static void load_ramoops(const char *options)
{
	need(syscall(SYS_delete_module, "ramoops", 0) == 0, "unload ramoops");
	need(syscall(SYS_finit_module, open("/ramoops.ko", O_RDONLY), options, 0) == 0, options);
}

int main(int argc, char **argv)
{
	static const char *const directories[] = {"/data/first", "/data/second",
						  "/data/second/below", "/data/second/moved"};
	char path[64];
	int status = 0;

	start_machine();
	load_ramoops(getenv("RAMOOPS"));
	need(syscall(SYS_finit_module, open("/fatal.ko", O_RDONLY), "", 0) == 0, "fatal.ko");
	loopback_up();
	prepare_workers();
	mkdir("/data", 0755);
	need(argc == 2 && mount("/dev/vda", "/data", "ocfs2", MS_NOATIME, NULL) == 0,
	     "mount ocfs2");
	need(waitpid(start_worker("last-crash", NULL), &status, 0) > 0 && status == 0,
	     "last-crash");
	if (access(directories[0], F_OK) == 0) {
		need(umount("/data") == 0, "unmount");
		puts("SECOND BOOT");
		finish();
	}
	for (size_t i = 0; i < sizeof(directories) / sizeof(*directories); i++)
		need(mkdir(directories[i], 0755) == 0, directories[i]);
	sync();
	serve();
	start_worker("nfsd-watchdog", "12");
	while (rename("/second/moved", "/second/below/moved") < 0)
		sleep(1);
	const bool local = strcmp(argv[1], "local") == 0;
	const pid_t neighbour = fork();
	if (neighbour == 0)
		rename_for_ever();
	snprintf(path, sizeof(path), "/first/%s", argv[1]);
	const pid_t culprit = fork();
	if (culprit == 0) {
		mkdir(local ? "/data/first/fatal-hang" : path, 0755);
		need(0, "the request has ended");
	}
	/* A data node has no waiting clients of its own. */
	await_stall(strcmp(argv[1], "fatal-deadlock") == 0 ? "nfsd/7" : "nfsd/8");
	kill(culprit, SIGKILL);
	kill(neighbour, SIGKILL);
	for (;;)
		pause();
}
