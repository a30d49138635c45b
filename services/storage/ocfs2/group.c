#include "services/storage/ocfs2/group.h"

#include <string.h>
#include <sys/param.h>

/* A discontiguous group has a shorter bitmap, and then a list of extents. */
#define SHORT_BITMAP_BYTES 256
#define CAPACITY_AT	   0x142
#define EXTENTS_AT	   0x144
#define EXTENT_AT(i)	   (0x150 + 16 * (i))
#define EXTENTS_MAX	   235
#define LENGTH_AT	   4
#define START_AT	   8

/* The kernel leaves the field `group` at 0 in a contiguous group, and only there. */
static const struct member {
	char signature[8];
	size_t bit, generation, self, group; /* offsets */
} members[] = {
	{INODE_SIGNATURE, 0x0e, INODE_GENERATION_AT, INODE_SELF_AT, 0x98},
	{"EXBLK01", 0x12, 0x14, 0x18, 0x20},
	{"DXDIR01", 0x12, 0x14, 0x18, 0x48},
	{"XATTR01", 0x0a, 0x0c, 0x10, 0x28},
	{"REFCNT1", 0x0a, 0x0c, 0x10, 0x48},
};

static bool extents_are_sound(const struct group_owner *owner, const struct ocfs2_block *descriptor)
{
	const uint64_t extents = ocfs2_get(descriptor, EXTENTS_AT, 2);
	const uint64_t end = superblock_blocks(owner->super);
	uint64_t sum = 0;

	if (ocfs2_get(descriptor, GROUP_SIZE_AT, 2) != SHORT_BITMAP_BYTES || extents == 0)
		return true;
	for (size_t i = 0; i < MIN(extents, EXTENTS_MAX); i++) {
		const uint64_t start = ocfs2_get(descriptor, EXTENT_AT(i) + START_AT, 8);
		const uint64_t length = ocfs2_get(descriptor, EXTENT_AT(i) + LENGTH_AT, 2);
		if (start == 0 || start >= end || length == 0 || length > end - start)
			return false;
		sum += length;
	}
	return sum == owner->blocks;
}

bool group_is_sound(const struct group_owner *owner, const struct ocfs2_block *descriptor,
		    uint64_t number)
{
	return memcmp(descriptor->byte, GROUP_SIGNATURE, sizeof(GROUP_SIGNATURE)) == 0 &&
	       ocfs2_get(descriptor, GROUP_GENERATION_AT, 4) == owner->super->generation &&
	       ocfs2_get(descriptor, GROUP_PARENT_AT, 8) == owner->inode &&
	       ocfs2_get(descriptor, GROUP_SELF_AT, 8) == number &&
	       ocfs2_get(descriptor, GROUP_BITS_AT, 2) == owner->blocks &&
	       extents_are_sound(owner, descriptor);
}

/* A site's file cannot imitate such a block, because the generation is random and never shown. */
void group_learn(const struct group_owner *owner, struct group_layout *layout,
		 const struct ocfs2_block *block, uint64_t number)
{
	for (const struct member *m = members; m < members + sizeof(members) / sizeof(*m); m++) {
		if (memcmp(block->byte, m->signature, sizeof(m->signature)) != 0 ||
		    ocfs2_get(block, m->generation, 4) != owner->super->generation ||
		    ocfs2_get(block, m->self, 8) != number)
			continue;
		const uint64_t bit = ocfs2_get(block, m->bit, 2);
		const uint64_t group = ocfs2_get(block, m->group, 8);
		if (bit >= owner->blocks || (group ? group : number - bit) != layout->block[0])
			continue;
		layout->contiguous |= group == 0;
		layout->contradicted |= layout->block[bit] && layout->block[bit] != number;
		layout->block[bit] = number;
	}
}

/* A gap within one extent is a damaged block. Returns how many blocks are still unknown. */
static size_t close_gaps(uint64_t *block, size_t count)
{
	size_t unknown = count - 1;

	for (size_t last = 0, i = 1; i < count; i++) {
		if (!block[i])
			continue;
		if (block[i] - block[last] == i - last)
			for (; last + 1 < i; last++, unknown--)
				block[last + 1] = block[last] + 1;
		last = i;
		unknown--;
	}
	return unknown;
}

/* The long runs come first, because the number of extents is limited. */
static bool take_free_blocks(uint64_t *block, size_t unknown, uint8_t *used, uint64_t end)
{
	for (size_t least = unknown; least > 0; least /= 2)
		for (uint64_t start = 0, at = 0; unknown > 0 && at < end; start = ++at) {
			while (at < end && at - start < unknown && isclr(used, at))
				at++;
			if (at - start < MIN(least, unknown))
				continue;
			for (; start < at; start++, unknown--) {
				while (*block)
					block++;
				*block = start;
				ocfs2_set_bit(used, start);
			}
		}
	return unknown == 0;
}

static bool list_extents(const uint64_t *block, size_t count, struct ocfs2_block *descriptor)
{
	size_t extents = 0;

	for (size_t first = 0, i = 1; i <= count; i++) {
		if (i < count && block[i] == block[i - 1] + 1)
			continue;
		if (extents == EXTENTS_MAX)
			return false;
		ocfs2_set(descriptor, EXTENT_AT(extents), 4, first);
		ocfs2_set(descriptor, EXTENT_AT(extents) + LENGTH_AT, 2, i - first);
		ocfs2_set(descriptor, EXTENT_AT(extents) + START_AT, 8, block[first]);
		extents++;
		first = i;
	}
	ocfs2_set(descriptor, CAPACITY_AT, 2, EXTENTS_MAX);
	ocfs2_set(descriptor, EXTENTS_AT, 2, extents);
	return true;
}

bool group_rebuild(const struct group_owner *owner, struct group_layout *layout, uint8_t *used,
		   struct ocfs2_block *descriptor)
{
	const struct superblock *super = owner->super;

	*descriptor = (struct ocfs2_block){GROUP_SIGNATURE};
	ocfs2_set(descriptor, GROUP_SIZE_AT, 2,
		  super->discontiguous ? SHORT_BITMAP_BYTES : OCFS2_BLOCK_BYTES - GROUP_BITMAP_AT);
	ocfs2_set(descriptor, GROUP_BITS_AT, 2, owner->blocks);
	ocfs2_set(descriptor, GROUP_GENERATION_AT, 4, super->generation);
	ocfs2_set(descriptor, GROUP_PARENT_AT, 8, owner->inode);
	ocfs2_set(descriptor, GROUP_SELF_AT, 8, layout->block[0]);
	for (size_t bit = 0; bit < owner->blocks; bit++)
		ocfs2_set_bit(descriptor->byte + GROUP_BITMAP_AT, bit);
	if (layout->contradicted)
		return false;
	if (layout->contiguous || !super->discontiguous)
		return true;
	return take_free_blocks(layout->block, close_gaps(layout->block, owner->blocks), used,
				superblock_blocks(super)) &&
	       list_extents(layout->block, owner->blocks, descriptor);
}
