#include "src/base/small_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

ssize_t small_file_fill(int fd, void *buffer, size_t bytes)
{
	size_t used = 0;

	while (used < bytes) {
		const ssize_t n = read(fd, (char *)buffer + used, bytes - used);
		if (n == 0)
			break;
		if (n > 0)
			used += (size_t)n;
		else if (errno != EINTR)
			return -1;
	}
	return (ssize_t)used;
}

ssize_t small_file_read_bytes(int directory, const char *path, void *buffer, size_t bytes)
{
	const int fd = openat(directory, path, O_RDONLY | O_CLOEXEC | O_NOCTTY);

	if (fd < 0)
		return -1;
	const ssize_t length = small_file_fill(fd, buffer, bytes);
	close(fd);
	return length;
}

ssize_t small_file_read(int directory, const char *path, char *text, size_t bytes)
{
	const ssize_t length = small_file_read_bytes(directory, path, text, bytes - 1);

	text[length < 0 ? 0 : length] = '\0';
	return length;
}
