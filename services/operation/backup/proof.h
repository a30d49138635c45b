/* Restores a backup into a scratch place, and compares it. For one job (jobs.h) at a time. */
#ifndef SUPERVISOR_SERVICES_BACKUP_PROOF_H
#define SUPERVISOR_SERVICES_BACKUP_PROOF_H

#include "services/operation/backup/snapshot.h"

/* False after a message. */
bool proof_run(const struct cluster *cluster, const struct snapshot *snapshot);
/* For any task: removes what a killed proof has left. */
void proof_clean(void);

#endif
