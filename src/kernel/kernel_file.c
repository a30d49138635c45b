#include "src/kernel/kernel_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

int kernel_file_write_at(int directory, const char *path, const char *text)
{
	const int fd = openat(directory, path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
	if (fd < 0)
		return -1;
	const ssize_t length = (ssize_t)strlen(text);
	ssize_t n;
	do
		n = write(fd, text, (size_t)length);
	while (n < 0 && errno == EINTR);
	if (n >= 0 && n != length)
		errno = EIO;
	return fd_close(fd, n == length ? 0 : -1);
}

int kernel_file_write(const char *path, const char *text)
{
	return kernel_file_write_at(AT_FDCWD, path, text);
}

int kernel_file_writef(const char *text, const char *path_fmt, ...)
{
	const int shown = (int)strcspn(text, "\n"); /* a status shows one line of a message */
	char path[PATH_MAX];
	va_list ap;

	va_start(ap, path_fmt);
	int n = vsnprintf(path, sizeof(path), path_fmt, ap);
	va_end(ap);
	if (n < 0 || (size_t)n >= sizeof(path)) {
		errno = ENAMETOOLONG;
		log_warn("write \"%.*s\" to %s", shown, text, path_fmt);
		return -1;
	}
	if (kernel_file_write(path, text) == 0)
		return 0;
	log_warn("write \"%.*s\" to %s", shown, text, path);
	return -1;
}
