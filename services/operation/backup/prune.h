/* Checks a repository (repository.h), and removes old snapshots. For a job (jobs.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_PRUNE_H
#define SUPERVISOR_SERVICES_BACKUP_PRUNE_H

#include "services/operation/backup/snapshot.h"

/* `site` NULL: the main repository. `days`: between two checks. False after a message. */
bool prune_repository(const struct cluster *cluster, const char *site, size_t days);
/*
 * restic keeps the last snapshots with each set of tags for ever. This forgets those whose tags or
 * repository differ from the proved one's, once they are older than it and than all of
 * `backup-keep`, and later ones fill all its rules. While the proved one lacks a database, the last
 * complete one of each kind stays.
 */
bool prune_leftovers(const struct cluster *cluster, const struct snapshots *list,
		     const struct snapshot *proved);

#endif
