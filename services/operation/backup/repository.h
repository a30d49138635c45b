/*
 * Each run of restic loads a whole repository's index. So each site has a repository of its own, at
 * backup_repository(), and its job costs the same among ten sites and among a thousand.
 *
 * The main repository is the one that the cluster file names. It has the settings. It also has a
 * site's backups from before format 7, or if the server allows no other repository.
 *
 * Readers take no lock in a repository, so no lock can stop them. task_claim() keeps the cluster's
 * own pruning away from them.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_REPOSITORY_H
#define SUPERVISOR_SERVICES_BACKUP_REPOSITORY_H

#include "services/operation/backup/restic.h"

/* All is for a task (task.h). Whether that result means that there is no such repository. */
bool repository_is_missing(const struct restic *restic, int code);
/* Creates the site's repository before its first use. Returns `site` for a struct restic. */
const char *repository_choose(const struct cluster *cluster, const char *site);
/* restic_try() for a job's command that takes a lock. It removes the locks of dead jobs. */
int repository_write(const struct cluster *cluster, struct restic *restic);

#endif
