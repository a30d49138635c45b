/*
 * Replaces a site's files and database, in a task (task.h) that holds the site's lock.
 *
 * The site is suspended meanwhile. So no client sees a mixture, no process of a hacked site
 * survives, and no node keeps old files in a cache. /data/.restore/SITE has these states:
 *
 *   next     what is fetched to be installed
 *   old      what is being taken out
 *   before   what the last restore has taken out
 *
 * Each may have `database.sql.gz`, and `files` with `path`. If that names a path, `files` has only
 * its last part, or nothing. The file `journal` names the step and the state that is installed.
 * Until the last step, an interrupted changeover is undone, by whichever node is active.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_CHANGEOVER_H
#define SUPERVISOR_SERVICES_BACKUP_CHANGEOVER_H

#include "services/backup/request.h"

#define RESTORE_FOLDER "/data/.restore"
#define BEFORE_DAYS    7
#define STATE_DUMP     "database.sql.gz"

/* Makes the site's folder the working directory, and recovers. `force`: without the database. */
void changeover_enter(const char *site, bool force);
/* Installs `next`, or for ACTION_UNDO `before`. */
void changeover_install(const struct cluster_share *site, const struct request *request);
/* Of the sites that no task works on; also removes an expired `before`. False after a message. */
bool changeover_recover_all(const struct cluster *cluster);
/* For any process. */
bool changeover_is_unfinished(const char *site);

#endif
