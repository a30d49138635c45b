#include "services/storage/ocfs2/free_space.h"

#include <stdlib.h>
#include <string.h>

#include "services/storage/ocfs2/group.h"

/* Blocks and clusters have the same size here. */
#define BITMAP_BITS ((OCFS2_BLOCK_BYTES - GROUP_BITMAP_AT) * UINT64_C(8))

#define PIECE_CLUSTERS 8 /* the kernel halves the length that it looks for; 4 would not do */

/* Half the limit of the alarm `nearly-full`, which covers a disk with less than twice as much. */
#define ENOUGH_PERCENT	5
#define ENOUGH_CLUSTERS ((UINT64_C(10) << 30) / OCFS2_BLOCK_BYTES)

struct tally {
	bool discontiguous;
	uint64_t free, usable; /* clusters */
};

static void add_run(struct tally *tally, uint64_t run)
{
	tally->free += run;
	if (!tally->discontiguous)
		tally->usable += run - run % GROUP_BLOCKS;
	else if (run >= PIECE_CLUSTERS)
		tally->usable += run;
}

static void add_bitmap(struct tally *tally, const uint8_t *bitmap, uint64_t bits)
{
	uint64_t run = 0;

	for (uint64_t bit = 0; bit < bits; bit++) {
		if (bitmap[bit / 8] >> bit % 8 & 1) {
			add_run(tally, run);
			run = 0;
		} else {
			run++;
		}
	}
	add_run(tally, run);
}

/* The block that has the bitmap of the clusters from `first` on. */
static uint64_t bitmap_of(const struct superblock *super, uint64_t first)
{
	return first ? first : super->first_bitmap;
}

int free_space_is_fragmented(int device, const struct superblock *super, bool was)
{
	const uint64_t clusters = superblock_blocks(super);
	const uint64_t part = clusters * ENOUGH_PERCENT / 100;
	const uint64_t enough = part < ENOUGH_CLUSTERS ? part : ENOUGH_CLUSTERS;
	struct tally tally = {.discontiguous = super->discontiguous};
	struct ocfs2_block block;

	for (uint64_t first = 0; first < clusters; first += BITMAP_BITS) {
		const uint64_t rest = clusters - first;
		if (ocfs2_read_block(device, bitmap_of(super, first), GROUP_SIGNATURE, &block) < 0)
			return -1;
		add_bitmap(&tally, block.byte + GROUP_BITMAP_AT,
			   rest < BITMAP_BITS ? rest : BITMAP_BITS);
		if (tally.usable >= (was ? enough + enough / 5 : enough))
			return 0;
	}
	return tally.free >= 2 * enough;
}

uint8_t *free_space_load(int device, const struct superblock *super)
{
	uint8_t *used = malloc((superblock_blocks(super) + BITMAP_BITS) / 8);
	struct ocfs2_block block;

	for (uint64_t first = 0; used && first < superblock_blocks(super); first += BITMAP_BITS) {
		if (ocfs2_read_block(device, bitmap_of(super, first), GROUP_SIGNATURE, &block) <
		    0) {
			free(used);
			return NULL;
		}
		memcpy(used + first / 8, block.byte + GROUP_BITMAP_AT, BITMAP_BITS / 8);
	}
	return used;
}

int free_space_store(int device, const struct superblock *super, const uint8_t *used)
{
	struct ocfs2_block block;

	for (uint64_t first = 0; first < superblock_blocks(super); first += BITMAP_BITS) {
		if (ocfs2_read_block(device, bitmap_of(super, first), GROUP_SIGNATURE, &block) < 0)
			return -1;
		if (memcmp(block.byte + GROUP_BITMAP_AT, used + first / 8, BITMAP_BITS / 8) == 0)
			continue;
		memcpy(block.byte + GROUP_BITMAP_AT, used + first / 8, BITMAP_BITS / 8);
		if (ocfs2_write_block(device, bitmap_of(super, first), &block) < 0)
			return -1;
	}
	return 0;
}
