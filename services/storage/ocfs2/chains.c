#include "services/storage/ocfs2/chains.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/storage/ocfs2/free_space.h"
#include "services/storage/ocfs2/group.h"
#include "src/base/log.h"

/* struct ocfs2_dinode, of an allocator */
#define FLAGS_AT	0x2c
#define ALLOCATOR_FLAGS 0x491U /* valid, system, bitmap, chain */
#define BITS_AT		0xbc
#define GROUP_BLOCKS_AT 0xc0
#define CAPACITY_AT	0xc4
#define CHAINS_AT	0xc6
#define CHAIN_AT(i)	(0xd0 + 16 * (i))
#define CHAINS_MAX	243
#define CHAIN_BITS_AT	4
#define HEAD_AT		8

#define SYSTEM_INODES 64 /* they follow the root directory's; two slots need half of that */

struct allocator {
	int device;
	struct group_owner owner;
	struct ocfs2_block inode;
	size_t capacity; /* in chains */
	size_t expected; /* groups */
	bool tangled;	 /* a link is out of range or repeated, or a chain is too long */
	uint64_t *sound;
	size_t sound_count;
	struct group_layout *damaged; /* at most one for each chain */
	size_t damaged_count;
};

static bool is_known(const struct allocator *a, uint64_t number)
{
	for (size_t i = 0; i < a->sound_count; i++)
		if (a->sound[i] == number)
			return true;
	for (size_t i = 0; i < a->damaged_count; i++)
		if (a->damaged[i].block[0] == number)
			return true;
	return false;
}

static void add_sound(struct allocator *a, uint64_t number)
{
	if (!(a->sound = reallocarray(a->sound, a->sound_count + 1, sizeof(*a->sound))))
		fatal("list the block groups");
	a->sound[a->sound_count++] = number;
}

/* fsck.ocfs2 takes a chain for a loop if it is much longer than the others. */
static void follow_chain(struct allocator *a, uint64_t number)
{
	struct ocfs2_block block;

	for (size_t depth = 0; number; depth++, number = ocfs2_get(&block, GROUP_NEXT_AT, 8)) {
		if (number >= superblock_blocks(a->owner.super) || is_known(a, number)) {
			a->tangled = true;
			return;
		}
		if (ocfs2_read_block(a->device, number, "", &block) < 0 ||
		    !group_is_sound(&a->owner, &block, number)) {
			a->damaged[a->damaged_count++].block[0] = number;
			return;
		}
		add_sound(a, number);
		a->tangled |= depth > a->expected / a->capacity;
	}
}

static bool is_whole(struct allocator *a)
{
	return !a->tangled && a->damaged_count == 0 && a->sound_count == a->expected;
}

/* A sound descriptor in free space belongs to a group that the kernel could not complete. */
static void search(struct allocator *a, uint64_t from, uint64_t to, const uint8_t *used)
{
	struct ocfs2_block block;

	for (uint64_t number = from; number < MIN(to, superblock_blocks(a->owner.super));
	     number++) {
		if (ocfs2_read_block(a->device, number, "", &block) < 0)
			continue;
		if (group_is_sound(&a->owner, &block, number) && isset(used, number) &&
		    !is_known(a, number))
			add_sound(a, number);
		for (size_t i = 0; i < a->damaged_count; i++)
			group_learn(&a->owner, &a->damaged[i], &block, number);
	}
}

static bool find_groups(struct allocator *a, const uint8_t *used)
{
	bool enough = a->sound_count + a->damaged_count == a->expected;

	for (struct group_layout *g = a->damaged; g < a->damaged + a->damaged_count; g++) {
		search(a, g->block[0], g->block[0] + a->owner.blocks, used);
		enough &= g->contiguous;
	}
	if (!enough) {
		log_info("reading the whole disk to find the block groups of allocator %" PRIu64,
			 a->owner.inode);
		search(a, 0, UINT64_MAX, used);
	}
	if (a->sound_count == a->expected) /* only the links were wrong */
		a->damaged_count = 0;
	if (a->sound_count + a->damaged_count == a->expected)
		return true;
	log_warnx("allocator %" PRIu64 ": found %zu block groups, expected %zu", a->owner.inode,
		  a->sound_count + a->damaged_count, a->expected);
	return false;
}

/* The bitmap is written first, so that no file gets a group's new blocks after a power cut. */
static bool rebuild_groups(struct allocator *a, uint8_t *used)
{
	struct ocfs2_block block;

	for (struct group_layout *g = a->damaged; g < a->damaged + a->damaged_count; g++) {
		if (!group_rebuild(&a->owner, g, used, &block)) {
			log_warnx("cannot rebuild the block group %" PRIu64 ": %s", g->block[0],
				  g->contradicted
					  ? "its blocks contradict each other"
					  : "the free space is too small or too fragmented");
			return false;
		}
		if (free_space_store(a->device, a->owner.super, used) < 0 ||
		    ocfs2_write_block(a->device, g->block[0], &block) < 0) {
			log_warn("write the block group %" PRIu64, g->block[0]);
			return false;
		}
		log_info("rebuilt the block group %" PRIu64, g->block[0]);
		add_sound(a, g->block[0]);
	}
	return true;
}

static void add_to(struct ocfs2_block *block, size_t at, uint64_t amount)
{
	ocfs2_set(block, at, 4, ocfs2_get(block, at, 4) + amount);
}

/* The order of the groups has no meaning. fsck.ocfs2 corrects the allocator's count of used bits. */
static bool link_groups(struct allocator *a)
{
	struct ocfs2_block block;

	memset(a->inode.byte + CHAIN_AT(0), 0, CHAIN_AT(CHAINS_MAX) - CHAIN_AT(0));
	ocfs2_set(&a->inode, CHAINS_AT, 2, MIN(a->sound_count, a->capacity));
	for (size_t i = 0; i < a->sound_count; i++) {
		const size_t chain = i % a->capacity, at = CHAIN_AT(chain);
		if (ocfs2_read_block(a->device, a->sound[i], GROUP_SIGNATURE, &block) < 0)
			return false;
		ocfs2_set(&block, GROUP_CHAIN_AT, 2, chain);
		ocfs2_set(&block, GROUP_NEXT_AT, 8, ocfs2_get(&a->inode, at + HEAD_AT, 8));
		if (ocfs2_write_block(a->device, a->sound[i], &block) < 0)
			return false;
		ocfs2_set(&a->inode, at + HEAD_AT, 8, a->sound[i]);
		add_to(&a->inode, at, ocfs2_get(&block, GROUP_FREE_AT, 2));
		add_to(&a->inode, at + CHAIN_BITS_AT, a->owner.blocks);
	}
	return ocfs2_write_block(a->device, a->owner.inode, &a->inode) == 0;
}

static bool restore(struct allocator *a)
{
	if (is_whole(a))
		return true;
	uint8_t *used = free_space_load(a->device, a->owner.super);
	if (!used)
		log_warn("read the bitmap of free space");
	const bool rebuilt = used && find_groups(a, used) && rebuild_groups(a, used);
	free(used);
	if (!rebuilt)
		return false;
	if (!link_groups(a)) {
		log_warn("link the block groups of allocator %" PRIu64, a->owner.inode);
		return false;
	}
	log_info("linked the %zu block groups of allocator %" PRIu64, a->expected, a->owner.inode);
	return true;
}

/* The allocator of clusters has larger groups. They have fixed places, and fsck.ocfs2 finds them. */
static bool is_allocator(const struct allocator *a)
{
	return memcmp(a->inode.byte, INODE_SIGNATURE, sizeof(INODE_SIGNATURE)) == 0 &&
	       ocfs2_get(&a->inode, INODE_GENERATION_AT, 4) == a->owner.super->generation &&
	       ocfs2_get(&a->inode, INODE_SELF_AT, 8) == a->owner.inode &&
	       (ocfs2_get(&a->inode, FLAGS_AT, 4) & ALLOCATOR_FLAGS) == ALLOCATOR_FLAGS &&
	       a->owner.blocks > 0 && a->owner.blocks <= GROUP_BLOCKS;
}

static bool visit_inode(struct allocator *a, bool (*visit)(struct allocator *))
{
	if (ocfs2_read_block(a->device, a->owner.inode, "", &a->inode) < 0) {
		log_warn("read the inode %" PRIu64, a->owner.inode);
		return false;
	}
	a->owner.blocks = ocfs2_get(&a->inode, GROUP_BLOCKS_AT, 2);
	if (!is_allocator(a))
		return true;
	a->expected = ocfs2_get(&a->inode, BITS_AT, 4) / a->owner.blocks;
	a->capacity = MAX(1, MIN(ocfs2_get(&a->inode, CAPACITY_AT, 2), CHAINS_MAX));
	a->damaged = allocated(calloc(a->capacity, sizeof(*a->damaged)));
	for (size_t i = 0; i < MIN(ocfs2_get(&a->inode, CHAINS_AT, 2), a->capacity); i++)
		follow_chain(a, ocfs2_get(&a->inode, CHAIN_AT(i) + HEAD_AT, 8));
	const bool good = visit(a);
	free(a->sound);
	free(a->damaged);
	return good;
}

static bool each_allocator(const char *device, int flags, bool (*visit)(struct allocator *))
{
	const int fd = open(device, flags | O_CLOEXEC);
	struct superblock super;
	bool good = fd >= 0 && superblock_read(fd, &super) == 0;

	if (!good)
		log_warn("read the superblock of %s", device);
	for (uint64_t i = 0; good && i < SYSTEM_INODES; i++)
		good = visit_inode(
			&(struct allocator){.device = fd, .owner = {&super, super.root + i, 0}},
			visit);
	if (fd >= 0)
		close(fd);
	return good;
}

bool chains_are_whole(const char *device)
{
	return each_allocator(device, O_RDONLY, is_whole);
}

bool chains_restore(const char *device)
{
	return each_allocator(device, O_RDWR | O_EXCL, restore);
}
