#include "src/base/descriptor.h"

#include <errno.h>
#include <unistd.h>

int fd_close(int fd, int result)
{
	const int saved = errno;

	if (fd >= 0)
		close(fd);
	errno = saved;
	return result;
}

void fd_drop(int *fd)
{
	*fd = fd_close(*fd, -1);
}

/* Counts the result of one call. False: that was the last. */
static bool advance(size_t *done, ssize_t moved)
{
	if (moved == 0)
		errno = EIO;
	if (moved > 0)
		*done += (size_t)moved;
	return moved > 0 || errno == EINTR;
}

bool fd_write_all(int fd, const void *data, size_t bytes)
{
	for (size_t done = 0; done < bytes;)
		if (!advance(&done, write(fd, (const char *)data + done, bytes - done)))
			return false;
	return true;
}

bool fd_read_at(int fd, void *buffer, size_t bytes, off_t offset)
{
	for (size_t done = 0; done < bytes;)
		if (!advance(&done,
			     pread(fd, (char *)buffer + done, bytes - done, offset + (off_t)done)))
			return false;
	return true;
}
