/* Checks a repository (repository.h), and removes old snapshots. For a job (jobs.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_PRUNE_H
#define SUPERVISOR_SERVICES_BACKUP_PRUNE_H

#include "services/operation/backup/snapshot.h"

/* `site` NULL: the main repository. `days`: between two checks. False after a message. */
bool prune_repository(const struct cluster *cluster, const char *site, size_t days);
/*
 * restic keeps the last snapshots of each kind for ever. This forgets those of a kind that gets no
 * new ones, once they are older than all of `backup-keep`, and than one that is proved and
 * lacks no database.
 */
bool prune_leftovers(const struct cluster *cluster, const struct snapshots *list,
		     const struct snapshot *proved);

#endif
