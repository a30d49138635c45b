#include "src/base/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int write_all(int fd, const struct tar_file *file)
{
	const struct timespec time[2] = {{.tv_sec = file->time}, {.tv_sec = file->time}};
	size_t at = 0;

	while (at < file->bytes) {
		ssize_t n = write(fd, file->data + at, file->bytes - at);
		if (n < 0 && errno != EINTR)
			return -1;
		at += n > 0 ? (size_t)n : 0;
	}
	return futimens(fd, time);
}

int unpack_file(const char *directory, const struct tar_file *file)
{
	const bool secret = strcmp(file->name, "node.conf") == 0;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", directory, file->name);
	for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(path, 0755) < 0 && errno != EEXIST)
			return -1;
		*slash = '/';
	}
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return -1;
	/* Before the contents: there may be a file of that name that all may read. */
	const int result = fchmod(fd, secret ? 0600 : 0644) < 0 ? -1 : write_all(fd, file);
	const int saved = errno;
	close(fd);
	errno = saved;
	return result;
}
