/*
 * Extends the data partition to the end of a disk that has become larger. DRBD uses the space when
 * both nodes have it, and resynchronises it.
 *
 * 1. DRBD's metadata is at the partition's end. It is copied to the new end, and the old one stays.
 * 2. The partition table gets the new size. A power cut before this leaves everything as it was.
 *    One in the middle leaves only the table's copy valid, and the next boot repairs that.
 * 3. The kernel gets the new size.
 *
 * After a failure in 2 or 3 the table and the kernel may differ. DRBD would then write metadata that
 * the next boot does not read, so the worker `data-partition` fails and DRBD does not attach.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_PARTITION_H
#define SUPERVISOR_SERVICES_DRBD_PARTITION_H

/* `disk`: as the cluster file names it; may be NULL. */
bool data_partition_can_grow(const char *disk);

#endif
