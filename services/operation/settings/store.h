/*
 * Where the cluster's settings lie: on the replicated filesystem, one archive (src/base/tar.h) for
 * each time that somebody has applied some, called after that time: NUMBER.tar, in seconds since
 * 1970. The newest counts. That it gets its name is the moment from which it does.
 *
 * An archive holds cluster.conf, and services/ and profiles/ if these were applied as well. The
 * time of its cluster.conf is its number, on the nodes, too. NUMBER.by names its author, for
 * `apply --back`: "edit", or "apply" and the operator's key.
 */
#ifndef SERVICES_SETTINGS_STORE_H
#define SERVICES_SETTINGS_STORE_H

#include <stddef.h>
#include <stdint.h>

#define STORE_KEPT	   100
#define STORE_AUTHOR_BYTES 80
#define STORE_DAY_BYTES	   24

/* Of those below `before` the newest; 0: there is none. -1 with errno. */
int64_t store_newest(const char *directory, int64_t before);
/* The caller frees it. NULL with errno. */
char *store_read(const char *directory, int64_t number, size_t *bytes);
/* "" if it is not known. */
void store_author(const char *directory, int64_t number, char author[STORE_AUTHOR_BYTES]);
/*
 * Adds one, on both disks when this returns, if `newest` is still the newest (on whichever node
 * somebody adds another one), and removes what is older than the newest STORE_KEPT. -1 with errno;
 * ESTALE: somebody was faster.
 */
int store_add(const char *directory, int64_t newest, int64_t number, const char *author,
	      const char *archive, size_t bytes);
/* "2026-12-22 07:12:33", in UTC; returns text. */
const char *store_day(int64_t number, char text[STORE_DAY_BYTES]);

#endif
