/*
 * One group of blocks for inodes or for extent trees, and its descriptor (struct ocfs2_group_desc
 * of fs/ocfs2/ocfs2_fs.h).
 *
 * Each block that has ever been used names its group and its place in it. So a damaged descriptor
 * can be rebuilt from these blocks. Nothing here reads or writes the disk.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_GROUP_H
#define SUPERVISOR_SERVICES_OCFS2_GROUP_H

#include "services/storage/ocfs2/superblock.h"

#define GROUP_SIGNATURE "GROUP01"
#define GROUP_BLOCKS	1024 /* the group of the system's own inodes has fewer */

/* The fields of a descriptor. Those of the bitmaps of free space have them too. */
#define GROUP_SIZE_AT	    0x08
#define GROUP_BITS_AT	    0x0a
#define GROUP_FREE_AT	    0x0c
#define GROUP_CHAIN_AT	    0x0e
#define GROUP_GENERATION_AT 0x10
#define GROUP_NEXT_AT	    0x18
#define GROUP_PARENT_AT	    0x20
#define GROUP_SELF_AT	    0x28
#define GROUP_BITMAP_AT	    0x40

/* What all groups of one allocator have in common. */
struct group_owner {
	const struct superblock *super;
	uint64_t inode;
	size_t blocks; /* of each group */
};

struct group_layout {
	bool contiguous, contradicted;
	uint64_t block[GROUP_BLOCKS]; /* the first is the descriptor; 0: not known */
};

bool group_is_sound(const struct group_owner *owner, const struct ocfs2_block *descriptor,
		    uint64_t number);
/* Takes note of the block if it belongs to that group. */
void group_learn(const struct group_owner *owner, struct group_layout *layout,
		 const struct ocfs2_block *block, uint64_t number);
/*
 * Call it when the layout is contiguous, or has seen the whole disk. The descriptor is in no chain,
 * and has no free block; fsck.ocfs2 frees the unused inodes. Blocks that were never used leave no
 * trace, so free ones replace them, and are set in `used` (free_space.h).
 * False: the blocks contradict each other, or too little space is free.
 */
bool group_rebuild(const struct group_owner *owner, struct group_layout *layout, uint8_t *used,
		   struct ocfs2_block *descriptor);

#endif
