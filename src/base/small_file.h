/*
 * Reads a whole file into the caller's buffer: a file of /proc or /sys, a pipe, a small disk.
 *
 * Each function reads until the end of the file or of the buffer, and goes on after a signal. It
 * returns the number of bytes, or -1 with errno. A full buffer may mean that the file is longer.
 * Relative paths start at `directory` (openat(2)).
 *
 * Links are followed and a FIFO blocks: read a site's files with src/site/served.h.
 */
#ifndef SUPERVISOR_BASE_SMALL_FILE_H
#define SUPERVISOR_BASE_SMALL_FILE_H

#include <stdint.h>
#include <sys/types.h>

/* As a string of at most bytes - 1 characters; "" after an error. */
ssize_t small_file_read(int directory, const char *path, char *text, size_t bytes);
/* The same with a printf-style path. */
[[gnu::format(printf, 3, 4)]] ssize_t small_file_readf(char *text, size_t bytes,
						       const char *path_format, ...);
/* The decimal number that the file begins with. 0: there is none. */
[[nodiscard, gnu::format(printf, 1, 2)]] uint64_t small_file_number(const char *path_format, ...);
[[nodiscard]] ssize_t small_file_read_bytes(int directory, const char *path, void *buffer,
					    size_t bytes);
/* From an open descriptor, which stays open. */
[[nodiscard]] ssize_t small_file_fill(int fd, void *buffer, size_t bytes);

#endif
