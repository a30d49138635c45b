#include "src/worker/kernel_watch.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"

#define SYSRQ	       "/proc/sysrq-trigger"
#define KERNEL_THREADS "/proc/2/task/2/children"
#define LAST_WORDS_MS  1000 /* for the log and the alarm to leave the machine */

int kernel_watch_open(void)
{
	if (access(KERNEL_THREADS, R_OK) < 0) {
		log_warn("open " KERNEL_THREADS);
		return -1;
	}
	const int fd = open(SYSRQ, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		log_warn("open " SYSRQ);
	return fd;
}

void kernel_watch_threads(void (*each)(void *owner, int pid, const char *status), void *owner)
{
	static char pids[64 << 10];
	char status[4096], *next = pids;

	small_file_read(AT_FDCWD, KERNEL_THREADS, pids, sizeof(pids));
	for (long pid; (pid = strtol(next, &next, 10)) > 0;) {
		small_file_readf(status, sizeof(status), "/proc/%ld/status", pid);
		each(owner, (int)pid, status);
	}
}

/* Keys: Documentation/admin-guide/sysrq.rst. */
void kernel_watch_reset(int fd, const char *why)
{
	log_warnx("%s; RESET", why);
	poll(NULL, 0, LAST_WORDS_MS);
	for (const char *key = "7wb"; *key; key++)
		if (write(fd, key, 1) != 1)
			log_warn("write %c to " SYSRQ, *key);
}
