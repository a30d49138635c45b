/* What close(2), write(2) and pread(2) leave to their callers. All of it is async-signal-safe. */
#ifndef SUPERVISOR_BASE_DESCRIPTOR_H
#define SUPERVISOR_BASE_DESCRIPTOR_H

#include <stddef.h>
#include <sys/types.h>

/* Closes `fd` unless it is negative, and returns `result`. errno stays as it was. */
int fd_close(int fd, int result);
/* The same for a variable, which becomes -1. */
void fd_drop(int *fd);
/* Writes all bytes, whatever signals come. False with errno. */
[[nodiscard]] bool fd_write_all(int fd, const void *data, size_t bytes);
/* Fills the buffer from that offset. False with errno; EIO at the end of the file. */
[[nodiscard]] bool fd_read_at(int fd, void *buffer, size_t bytes, off_t offset);

#endif
