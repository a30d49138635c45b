/*
 * Extends the data partition to the end of a disk that has become larger. DRBD uses the space when
 * both nodes have it, and resynchronises it.
 *
 * 1. DRBD's metadata is at the partition's end. It is copied to the new end, and the old one stays.
 * 2. The partition table gets the new size. A power cut before this leaves everything as it was.
 * 3. The kernel gets the new size.
 *
 * After a failure in 2 or 3 the table and the kernel may differ. DRBD would then write metadata that
 * the next boot does not read, so it must not attach.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_PARTITION_H
#define SUPERVISOR_SERVICES_DRBD_PARTITION_H

#include <stdbool.h>

#define DRBD_OWN_PARTITION "partition:supervisor-data" /* no other is extended */

/* `path`: of the partition, which is not attached. False: DRBD must not attach (logged). */
bool drbd_extend_partition(const char *path);

#endif
