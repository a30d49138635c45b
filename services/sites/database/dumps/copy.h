/*
 * A copy is a dump that empties the database first, so loading it gives exactly the saved state.
 * Backups hold one, and each load keeps one for a week.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_COPY_H
#define SUPERVISOR_SERVICES_DATABASE_COPY_H

#include <limits.h>
#include <time.h>

#include "services/sites/database/dumps/dump.h"

#define COPY_FOLDER  ".before-load" /* beside the sites; an owner's is in the site's DUMP_FOLDER */
#define COPY_OF_SITE "+"	    /* for an extra database, `site` is NAME+SITE */
#define COPY_LATEST  ((time_t)1 << 36)
#define COPY_KEPT_S  ((time_t)7 * 86400)

/* Suffixes besides DUMP_SUFFIX. */
#define COPY_FAILED	".failed.gz" /* what a failed load had left */
#define COPY_PIN	".unfinished"
#define COPY_UNFINISHED DUMP_SUFFIX COPY_PIN /* empty: the load after this copy has not ended */

/* -1 with a message printed. */
int copy_write(const struct database *database, int fd);
/* The same without gzip, and also into a pipe. */
int copy_dump(const struct database *database, int fd);
/* For a way back, and not for a backup: leaves out damaged tables, with a warning. */
int copy_write_readable(const struct database *database, int fd);
/* Adds such a file to the folder, whole and synced. Returns its time, or 0 with a message printed. */
time_t copy_keep(const struct database *database, const char *folder, const char *site,
		 const char *suffix, char path[PATH_MAX]);
/* The site's last one up to that time. Returns its time, or 0 if there is none. */
time_t copy_find(const char *folder, const char *site, const char *suffix, time_t until,
		 char path[PATH_MAX]);
/*
 * Adds a COPY_UNFINISHED beside a copy, which then does not expire. Returns a descriptor, which
 * shows that the load still runs, or -1 with a message printed.
 */
int copy_pin(const char *folder, const char *path);
/* Calls `each` for the pins of loads that have ended. `extra` is "" for a main database. */
void copy_each_abandoned(const char *folder, const void *owner,
			 void (*each)(const void *owner, const char *site, const char *extra));
/* Removes a pin again, and the copy's week begins. -1 with a message printed. */
int copy_unpin(const char *path);
/*
 * Removes the files of one site, or of all for "*", that were written up to that time. Only
 * COPY_LATEST also removes pinned ones.
 */
void copy_remove(const char *folder, const char *site, time_t until);

#endif
