/*
 * A site's nightly dumps, SITE/.database/YYYY-MM-DD.sql.gz, kept for a week. Those of an extra
 * database end with .NAME.sql.gz. The writer is root and the site can change the folder at any time:
 * no link is followed and no existing file is opened.
 * `data` is the directory of the sites.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_FOLDER_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_FOLDER_H

#include <time.h>

/* Whether the night before `now` has no dump yet. */
bool dump_folder_is_due(const char *data, const char *site, time_t now);
/* The seconds until the next night's dumps are due. */
time_t dump_folder_until_night(time_t now);

/*
 * Writes those dumps, then removes those that are old or beyond the budget (src/site/budget.h). The
 * newest one of each database stays. -1 with a message printed.
 */
int dump_folder_add(const char *data, const char *site, const char *database, const char *socket,
		    time_t now);

#endif
