/*
 * The memory of a site's large pages. A page that was purged, evicted or renewed is in no directory,
 * but keeps its memory until its last client has read it. inotify(7) reports that moment.
 *
 * The parent process keeps the count. A child sees it as it was at the fork.
 */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_HELD_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_HELD_H

#include "src/site/site.h"

#define HELD_MIN_BYTES 65536 /* a smaller page fits into its request's budget (nginx/budget.h) */

/* nginx has stored a page, of any size, for the site with this port. */
typedef void held_stored(const char *path, uint16_t port);

/* Returns a descriptor to poll. Keeps the text. Exits on failure. */
int held_open(const char *directory, held_stored *on_stored);
/* After the cluster file was read. */
void held_watch(const struct cluster *cluster);
/* When the descriptor is readable. */
void held_update(const struct cluster *cluster);
uint64_t held_bytes(const struct cluster_share *site);
/* False from a failed watch until held_watch() succeeds. The site must store nothing then. */
bool held_is_known(const struct cluster_share *site);

#endif
