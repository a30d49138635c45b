/* The cache disk has a directory for each mount, and so for each site: a volume. */
#ifndef SUPERVISOR_SERVICES_SHARE_VOLUMES_H
#define SUPERVISOR_SERVICES_SHARE_VOLUMES_H

#include <limits.h>

/*
 * Finds the volume in `cache` that has more than half of the room for all of them, in bytes or in
 * files. False: there is none, or the descriptor `stop` is readable.
 */
bool volumes_find_large(const char *cache, int stop, char name[NAME_MAX + 1]);

#endif
