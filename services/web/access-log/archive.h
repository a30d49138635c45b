/*
 * The operator's copy of the access logs. It is beside the sites, so no site can change it.
 *
 *	DATA/.access-logs/DATE/SITE	lines of "TIME TEXT"; TIME is when the line was stored
 *
 * It counts against no quota, so it has limits of its own. A flood of requests can end a site's
 * copy for that day, but cannot displace an earlier line.
 */
#ifndef SUPERVISOR_SERVICES_PHP_ACCESS_LOG_ARCHIVE_H
#define SUPERVISOR_SERVICES_PHP_ACCESS_LOG_ARCHIVE_H

#include <stddef.h>
#include <time.h>

#define ARCHIVE		  ".access-logs"
#define ARCHIVE_DAYS	  31
#define ARCHIVE_DAY_BYTES sizeof("2026-12-24")
#define ARCHIVE_CUT '!' /* follows TIME in the last line of a file that has reached its limit */
#define DAY_S	    86400L

/* Returns `text`. */
const char *archive_day(time_t time, char text[ARCHIVE_DAY_BYTES]);

/* `data` is the open directory of all sites. */

/* Returns the file, for fsync(2). -1 with errno; EFBIG: it is at its limit. */
int archive_append(int data, const char *site, const char *lines, size_t bytes);
void archive_delete_old(int data);
/* -1 with errno. */
int archive_delete_site(int data, const char *site);

#endif
