/* DRBD 8.4's internal metadata, at the end of the backing disk. `disk` may have O_DIRECT. */
#ifndef SUPERVISOR_SERVICES_DRBD_METADATA_H
#define SUPERVISOR_SERVICES_DRBD_METADATA_H

#include <stdint.h>

#define DRBD_BLOCK_BYTES 4096 /* for each bit of the bitmap */

struct drbd_layout {
	uint64_t blocks;	/* of the replicated device, which begins where the disk does */
	uint64_t bitmap_offset; /* bytes */
};

/* Whether the disk is blank but for an activity log that was never used. drbdmeta writes that before
 * the superblock. Needs `disk` without O_DIRECT. */
bool drbd_has_only_new_log(int disk);

/* All return -1 with errno. */
int drbd_read_layout(int disk, struct drbd_layout *layout);
/* Adds a block to the next resync. The disk must be detached. */
int drbd_mark_block(int disk, const struct drbd_layout *layout, uint64_t block);
/* For a partition that begins at `start` and is going to grow. Writes only beyond its old end, and
 * returns when that is on the disk. */
int drbd_copy_metadata(int disk, int64_t start, int64_t old_bytes, int64_t new_bytes);

#endif
