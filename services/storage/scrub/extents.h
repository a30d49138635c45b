/* The extent tree of a regular file `name` in the directory `fd`. No link is followed. */
#ifndef SUPERVISOR_SERVICES_SCRUB_EXTENTS_H
#define SUPERVISOR_SERVICES_SCRUB_EXTENTS_H

#include <sys/stat.h>

enum extents { EXTENTS_SOUND, EXTENTS_SHARED, EXTENTS_DAMAGED };

/* Reads the whole tree. A file that has vanished is sound. */
enum extents extents_check(int fd, const char *name, const struct stat *st);
/*
 * Gives the file its own copy of what reflinks share. Its contents, times and hard links stay, and
 * it may be written meanwhile. False: some of it is still shared, mostly because space is short.
 */
bool extents_unshare(int fd, const char *name);

#endif
