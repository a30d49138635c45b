#include "src/base/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "src/base/descriptor.h"

int unpack_file(const char *directory, const struct tar_file *file)
{
	const bool secret = strcmp(file->name, "node.conf") == 0;
	const struct timespec times[2] = {{.tv_sec = file->time}, {.tv_sec = file->time}};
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
	const bool written =
		fchmod(fd, secret ? 0600 : 0644) == 0 && fd_write_all(fd, file->data, file->bytes);
	return fd_close(fd, written ? futimens(fd, times) : -1);
}
