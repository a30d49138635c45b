/* Reads and writes a tar archive in memory: POSIX ustar, regular files, links to them and
 * directories only (IEEE Std 1003.1, pax, "ustar Interchange Format"). */
#ifndef SUPERVISOR_BASE_TAR_H
#define SUPERVISOR_BASE_TAR_H

#include <stddef.h>
#include <stdint.h>

#define TAR_NAME_BYTES 100
#define TAR_END_BYTES  1024 /* zeros, behind the last file */

struct tar_file {
	const char *name; /* relative, without "." and ".." parts, below TAR_NAME_BYTES */
	const char *data; /* NULL: a link that leads out of the archive */
	size_t bytes;
	int64_t time; /* when it was changed, in seconds since 1970; 0: not said */
};

/*
 * Calls each() for every regular file. A link to a file of the archive has the data of that. A
 * non-zero return ends the walk. Returns NULL, or what is wrong with the archive: files before that
 * place were reported.
 */
const char *tar_each(const char *archive, size_t bytes,
		     int (*each)(void *owner, const struct tar_file *file), void *owner);

/*
 * Puts a file at the end of an archive of `used` bytes, of which `size` fit; what follows there is
 * zero. Returns how long the archive is then, without the zeros at its end; 0: there is no room, or
 * the name is too long.
 */
size_t tar_add(char *archive, size_t size, size_t used, const struct tar_file *file);

#endif
