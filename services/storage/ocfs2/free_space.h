/*
 * Whether the free space can still take new files.
 *
 * OCFS2 allocates inodes and the blocks of extent trees in groups of 4 MiB. Without the feature
 * discontig-bg, a group is one piece. With it, a group has up to 235 pieces.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_FREE_SPACE_H
#define SUPERVISOR_SERVICES_OCFS2_FREE_SPACE_H

#include <stdint.h>

#include "services/storage/ocfs2/superblock.h"

/*
 * 1: there is much free space, but little of it can become groups. `was`: the last result; a fifth
 * more is needed to end it. -1 with errno: the device cannot be read. It reads the bitmaps without
 * a lock, one block for each 126 MiB, and stops when it has found enough.
 */
int free_space_is_fragmented(int device, const struct superblock *super, bool was);
/* One bit for each block, set if it is used. The caller frees it. NULL with errno. */
uint8_t *free_space_load(int device, const struct superblock *super);
/* Writes what has changed. It leaves the counts of free blocks to fsck.ocfs2. 0, or -1 with errno. */
int free_space_store(int device, const struct superblock *super, const uint8_t *used);

#endif
