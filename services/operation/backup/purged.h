/*
 * When each name was purged, for a task (task.h). Earlier backups belong to another customer. The
 * file has a line "NAME TIME" for each purge, and is saved with the settings.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_PURGED_H
#define SUPERVISOR_SERVICES_BACKUP_PURGED_H

#include <time.h>

#include "services/operation/backup/feature.h"

#define PURGED_FILE BACKUP_FOLDER "/purged"

/* Of the last purge. 0: never. */
time_t purged_time(const char *site);
void purged_add(const char *site, time_t when);
/* Adds the purges of a backup, whose /data was fetched into that directory. */
void purged_install(const char *directory);

#endif
