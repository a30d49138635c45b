/*
 * Replaces a site's files and database, in a task (task.h) that holds the site's lock.
 *
 * The site is suspended meanwhile. So no client sees a mixture, no process of a hacked site
 * survives, and no node keeps old files in a cache. /data/.restore/SITE has these states:
 *
 *   next     what is fetched to be installed
 *   old      what is being taken out
 *   before   what the last restore has taken out; kept.h has the earlier ones
 *
 * Each may have `database.sql.gz`, and `files` with `path`. If that names a path, `files` has only
 * its last part, or nothing. The file `journal` names the step and the state that is installed.
 * Until the last step, an interrupted changeover is undone, by whichever node is active.
 *
 * 1. Files are only renamed.
 * 2. The database is dropped only after the new dump and the old one have both been loaded into a
 *    scratch database. --force waives that for the old one; then `old` has the file `unproved`.
 * 3. An old dump is removed only when the database has all of it, or when it has expired.
 * 4. The disks are synced before and after each change of the journal.
 * 5. While the database is neither the old nor the new one, the journal and the suspension stay.
 * 6. Before the last step, a new database or whole directory ends the sessions, and a whole
 *    directory holds the waiting mail. No undo reverts that.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_CHANGEOVER_H
#define SUPERVISOR_SERVICES_BACKUP_CHANGEOVER_H

#include "services/operation/backup/request.h"

#define RESTORE_FOLDER "/data/.restore"
#define STATE_DUMP     "database.sql.gz"

/*
 * Makes the site's folder the working directory, and recovers. With `force` a half-loaded database
 * stays, and changeover_install() continues from it.
 */
void changeover_enter(const char *site, bool force);
/* Installs `next`, or for ACTION_UNDO a kept state. */
void changeover_install(const struct cluster_share *site, const struct request *request);
/* As kept_remove(). It does not recover first, because that may need the room. */
size_t changeover_discard(const char *site, time_t until);
/* Of the sites that no task works on; also removes expired states. False after a message. */
bool changeover_recover_all(const struct cluster *cluster);
/* For any process. */
bool changeover_is_unfinished(const char *site);

#endif
