/*
 * The full check and repair of a filesystem that no node has mounted.
 *
 * 1. fsck.ocfs2 runs until it finds nothing. It is interrupted before it can drop a block group
 *    (chains.h).
 * 2. It aborts on some reflinks of earlier releases. Only then does tunefs.ocfs2 remove all
 *    reflinks, because that allocates from bitmaps that are not yet checked.
 * 3. From then on, the disk is marked as OWNER_REPAIR. After a power cut it cannot be mounted until
 *    the repair has run again.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_REPAIR_H
#define SUPERVISOR_SERVICES_OCFS2_REPAIR_H

#define FSCK	       "/usr/sbin/fsck.ocfs2"
#define TUNEFS	       "/usr/sbin/tunefs.ocfs2"
#define FSCK_CORRECTED 3 /* its exit codes up to that: nothing is left to correct */

/* Prints what the tools report. False after a message: the filesystem still has errors. */
bool repair_filesystem(const char *device);

#endif
