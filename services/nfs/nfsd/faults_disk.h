/*
 * Stores faults.h on the replicated disk, in front of the filesystem.
 *
 * A node that crashes cannot use its filesystem: the dead thread may hold the journal. But DRBD
 * still works, and has a write on both disks when it returns. OCFS2 begins in the third block of
 * 4 KiB. Of the first two it uses 1 KiB, and neither it nor its tools change the rest after mkfs.
 * Each node has the last sector of one of them, so two nodes never write the same block.
 *
 * These calls wait while DRBD has suspended its requests. Those that return false have logged why.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_FAULTS_DISK_H
#define SUPERVISOR_SERVICES_NFSD_FAULTS_DISK_H

#include "services/nfs/nfsd/faults.h"
#include "src/worker/worker.h"

/* Which page is this node's. */
int faults_own_page(const struct worker_context *context);
/* There are no faults after a failure, and on a machine without the disk. */
bool faults_read(struct faults *faults);
bool faults_record(int page, struct fault fault);

#endif
