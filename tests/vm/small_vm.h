/* For a program that is /init of a small VM, and tells its results on the console. */
#ifndef SUPERVISOR_TESTS_VM_SMALL_VM_H
#define SUPERVISOR_TESTS_VM_SMALL_VM_H

#include <errno.h>
#include <fcntl.h>
#include <linux/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

[[noreturn]] static void finish(void)
{
	fflush(stdout);
	reboot(RB_POWER_OFF);
	for (;;)
		pause();
}

static void need(int ok, const char *what)
{
	if (ok)
		return;
	printf("FAILED %s: %s\n", what, strerror(errno));
	finish();
}

static void put(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY);

	need(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text), path);
	close(fd);
}

static void load_modules(void)
{
	char path[256];
	FILE *list = fopen("/modules", "r");

	need(list != NULL, "/modules");
	while (fgets(path, sizeof(path), list)) {
		path[strcspn(path, "\n")] = '\0';
		int fd = open(path, O_RDONLY);
		need(fd >= 0, path);
		long result = syscall(SYS_finit_module, fd, "", 0);
		need(result == 0 || errno == EEXIST || errno == ENODEV, path);
		close(fd);
	}
	fclose(list);
}

/* 4: without a line in the kernel's log each time. */
static inline void drop_caches(void)
{
	sync();
	put("/proc/sys/vm/drop_caches", "4\n");
	put("/proc/sys/vm/drop_caches", "3\n");
}

static inline void loopback_up(void)
{
	struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	need(fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &request) == 0, "loopback");
	close(fd);
}

static void start_machine(void)
{
	mkdir("/proc", 0755);
	need(mount("proc", "/proc", "proc", 0, NULL) == 0, "mount proc");
	need(mount("dev", "/dev", "devtmpfs", 0, NULL) == 0, "mount dev");
	mkdir("/sys", 0755);
	need(mount("sys", "/sys", "sysfs", 0, NULL) == 0, "mount sys");
	load_modules();
}

#endif
