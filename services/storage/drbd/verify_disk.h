/* Reads this node's disk below DRBD. `disk` has O_DIRECT, because DRBD bypasses its page cache. */
#ifndef SUPERVISOR_SERVICES_DRBD_VERIFY_DISK_H
#define SUPERVISOR_SERVICES_DRBD_VERIFY_DISK_H

#include <stddef.h>
#include <stdint.h>

/*
 * Removes the blocks that OCFS2's bitmap on this disk calls free, and returns how many are left.
 * Free blocks may differ: new disks are not synchronised. Without a valid bitmap all blocks stay.
 */
size_t verify_disk_used(int disk, uint64_t *block, size_t count);

/*
 * Computes each block's digest. It sleeps for nine tenths of the time or more. `keep_as`, unless
 * NULL, is this node's name: the blocks are also stored in VERIFY_KEPT. -1 with errno if that fails.
 */
int verify_disk_digest(int disk, const uint64_t *block, size_t count, uint64_t *digest,
		       const char *keep_as);

#endif
