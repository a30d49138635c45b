#include "services/nfs/share/watcher.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/log.h"

int watcher_elect(const char *path)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	while (fd >= 0) {
		struct flock lock = {.l_type = F_WRLCK};
		if (fcntl(fd, F_SETLK, &lock) == 0)
			return -1;
		if (errno != EAGAIN || fcntl(fd, F_GETLK, &lock) < 0)
			break;
		if (lock.l_type == F_UNLCK)
			continue;
		const int pidfd = (int)syscall(SYS_pidfd_open, lock.l_pid, 0);
		if (pidfd >= 0) {
			close(fd);
			return pidfd;
		}
		if (errno != ESRCH)
			break;
	}
	log_warn("lock %s", path);
	return -1;
}
