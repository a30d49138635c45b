#include "src/kernel/kernel_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"

int kernel_file_write(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
	if (fd < 0)
		return -1;
	const size_t length = strlen(text);
	ssize_t n;
	do
		n = write(fd, text, length);
	while (n < 0 && errno == EINTR);
	int saved = n >= 0 && (size_t)n != length ? EIO : errno;
	close(fd);
	errno = saved;
	return n >= 0 && (size_t)n == length ? 0 : -1;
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
