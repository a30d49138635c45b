#include "services/nfs/share/forget.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/nfs/changes/changes.h"
#include "services/nfs/share/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/kernel/kernel_file.h"

#define PAUSE_MS 1000
#define PRESSURE "/proc/sys/vm/vfs_cache_pressure"

/* Of <linux/mount.h>. */
enum { PICK_CLOEXEC = 1, CONFIG_SET_FLAG = 0, CONFIG_RECONFIGURE = 7 };

/*
 * A reconfiguration that changes nothing drops each unused name (reconfigure_super() in fs/super.c).
 * `drop_caches` would do that to all sites, and only in part if vm.vfs_cache_pressure is low.
 */
static int reconfigure(const char *directory, bool has_cache)
{
	const int fd = (int)syscall(SYS_fspick, AT_FDCWD, directory, PICK_CLOEXEC);

	if (fd < 0)
		return -1;
	if (has_cache)
		syscall(SYS_fsconfig, fd, CONFIG_SET_FLAG, "fsc", NULL, 0);
	return fd_close(fd, (int)syscall(SYS_fsconfig, fd, CONFIG_RECONFIGURE, NULL, NULL, 0));
}

/* NFS takes all options but `fsc` from the mount, and refuses a difference. */
static int forget(const char *directory)
{
	return reconfigure(directory, true) == 0 ? 0 : reconfigure(directory, false);
}

int forget_listen(const char *site)
{
	const struct sockaddr_un address = changes_forget_address(site);
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	unlink(address.sun_path);
	if (fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof(address)) < 0) {
		close(fd);
		return -1;
	}
	return fd;
}

/* The first round needs no request: an earlier mount that was still in use has kept its cache. */
[[noreturn]] static void serve(int listener, const char *directory)
{
	bool failed = false;
	char byte = 0;

	for (;;) {
		while (recv(listener, &byte, 1, 0) >= 0)
			;
		const bool done = forget(directory) == 0;
		if (!done && !failed)
			log_warn("drop the cached names of %s", directory);
		failed = !done;
		poll(NULL, 0, PAUSE_MS);
		if (done)
			poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, -1);
	}
}

pid_t forget_start(int listener, const char *directory)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid < 0)
		fatal("fork");
	if (pid == 0)
		serve(listener, directory);
	close(listener);
	return pid;
}

void forget_stop(pid_t child, const char *site)
{
	const struct sockaddr_un address = changes_forget_address(site);

	unlink(address.sun_path);
	kill(child, SIGKILL);
}

/* For web nodes, whose mounts the kernel makes. It drops as many names as the pressure says. */
int share_forget_worker(int argc, char **argv)
{
	char pressure[32];

	(void)argc;
	(void)argv;
	const bool raised = small_file_read(AT_FDCWD, PRESSURE, pressure, sizeof(pressure)) > 0 &&
			    strtol(pressure, NULL, 10) < 100 &&
			    kernel_file_write(PRESSURE, "100") == 0;
	const int result = kernel_file_write("/proc/sys/vm/drop_caches", "2");
	if (raised)
		kernel_file_write(PRESSURE, pressure);
	return result < 0;
}
