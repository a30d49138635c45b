#include "src/site/serving.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/run_directory.h"
#include "src/config/config.h"

/* In the one directory that every worker may read, whatever paths its file names. */
static int open_mark(const char *address, int flags)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/serving@%s", run_directory(), address);
	return open(path, flags | O_CLOEXEC, 0600);
}

void serving_begin(const char *address)
{
	const struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	/* It stays open: the lock goes with it. */
	const int fd = open_mark(address, O_WRONLY | O_CREAT | O_TRUNC);

	if (fd < 0 || dprintf(fd, "%llu\n", (unsigned long long)loop_now_ms()) < 0 ||
	    fcntl(fd, F_OFD_SETLK, &all) < 0)
		log_warn("tell the other services that %s is served here", address);
}

bool serving_is(const char *address, uint64_t *since_ms)
{
	/* Only who may write it can hold a lock that is in the way of this one. */
	struct flock all = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
	const int fd = open_mark(address, O_RDONLY);
	char text[24] = "";

	if (fd < 0)
		return false;
	const bool held = fcntl(fd, F_OFD_GETLK, &all) == 0 && all.l_type != F_UNLCK &&
			  read(fd, text, sizeof(text) - 1) > 0;
	close(fd);
	if (held && since_ms)
		*since_ms = strtoull(text, NULL, 10);
	return held;
}
