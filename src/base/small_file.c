#include "src/base/small_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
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

[[gnu::format(printf, 3, 0)]] static ssize_t
read_formatted(char *text, size_t bytes, const char *path_format, va_list arguments)
{
	char path[PATH_MAX + 1]; /* one that is cut is too long for the kernel */

	vsnprintf(path, sizeof(path), path_format, arguments);
	return small_file_read(AT_FDCWD, path, text, bytes);
}

ssize_t small_file_readf(char *text, size_t bytes, const char *path_format, ...)
{
	va_list arguments;

	va_start(arguments, path_format);
	const ssize_t length = read_formatted(text, bytes, path_format, arguments);
	va_end(arguments);
	return length;
}

uint64_t small_file_number(const char *path_format, ...)
{
	char text[32];
	va_list arguments;

	va_start(arguments, path_format);
	read_formatted(text, sizeof(text), path_format, arguments);
	va_end(arguments);
	return strtoull(text, nullptr, 10);
}
