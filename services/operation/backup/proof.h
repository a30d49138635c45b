/* Restores a backup into a scratch place, and compares it. For one job (jobs.h) at a time. */
#ifndef SUPERVISOR_SERVICES_BACKUP_PROOF_H
#define SUPERVISOR_SERVICES_BACKUP_PROOF_H

#include "services/operation/backup/snapshot.h"

/* False after a message. */
bool proof_run(const struct cluster *cluster, const struct snapshot *snapshot);
/*
 * For `files diff`. Opens a copy of the snapshot's files; this task has the scratch place until it
 * ends. It ends if the disk lacks the room.
 */
int proof_open_copy(const struct cluster *cluster, const struct snapshot *snapshot);
void proof_remove_copy(void);
/* Type, permissions and content of one name in two directories. `mode` is that of the live one. */
bool proof_is_same(int live, int copy, const char *name, mode_t mode);
/* For any task: removes what a killed proof has left. */
void proof_clean(void);

#endif
