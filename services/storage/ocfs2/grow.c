#include "services/storage/ocfs2/grow.h"

#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "services/storage/ocfs2/group.h"

#define OCFS2_MAGIC    0x7461636f
#define GROUP_CLUSTERS 32256
#define CHAINS	       243
#define CLUSTERS_MIN   256		   /* a smaller rest stays unused */
#define FIRST_COPY     (UINT64_C(1) << 18) /* of the superblock; each next is four times as far */
#define COPIES	       6

/* fs/ocfs2/ocfs2_ioctl.h. The first cluster of a group is also its block number. */
struct new_group {
	uint64_t block;
	uint32_t clusters, free;
	uint16_t chain, reserved1;
	uint32_t reserved2;
};
#define GROUP_EXTEND _IOW('o', 1, int)
#define GROUP_ADD    _IOW('o', 2, struct new_group)

static void take(struct ocfs2_block *block, struct new_group *group, uint64_t bit)
{
	ocfs2_set_bit(block->byte + GROUP_BITMAP_AT, bit);
	group->free--;
}

/* The kernel trusts the descriptor that it finds on the disk. */
static int add_group(int device, int folder, const struct superblock *super, uint64_t first,
		     uint32_t clusters)
{
	struct new_group group = {.block = first,
				  .clusters = clusters,
				  .free = clusters,
				  .chain = (uint16_t)(first / GROUP_CLUSTERS % CHAINS)};
	struct ocfs2_block model, block = {GROUP_SIGNATURE};

	if (ocfs2_read_block(device, super->first_bitmap, GROUP_SIGNATURE, &model) < 0)
		return -1;
	take(&block, &group, 0);
	for (uint64_t i = 0, copy = FIRST_COPY; super->copies && i < COPIES; i++, copy *= 4)
		if (copy >= first && copy < first + clusters)
			take(&block, &group, copy - first);
	ocfs2_set(&block, GROUP_SIZE_AT, 2, ocfs2_get(&model, GROUP_SIZE_AT, 2));
	ocfs2_set(&block, GROUP_BITS_AT, 2, clusters);
	ocfs2_set(&block, GROUP_FREE_AT, 2, group.free);
	ocfs2_set(&block, GROUP_CHAIN_AT, 2, group.chain);
	ocfs2_set(&block, GROUP_GENERATION_AT, 4, super->generation);
	ocfs2_set(&block, GROUP_PARENT_AT, 8, ocfs2_get(&model, GROUP_PARENT_AT, 8));
	ocfs2_set(&block, GROUP_SELF_AT, 8, first);
	if (ocfs2_write_block(device, first, &block) < 0)
		return -1;
	return ioctl(folder, GROUP_ADD, &group);
}

int64_t filesystem_grow(int device, int folder)
{
	const off_t device_bytes = lseek(device, 0, SEEK_END);
	struct superblock super;
	struct statfs space;

	if (device_bytes < 0 || superblock_read(device, &super) < 0 || fstatfs(folder, &space) < 0)
		return -1;
	if (space.f_type != OCFS2_MAGIC) /* it is not mounted */
		return 0;
	const uint64_t before = space.f_blocks,
		       most = MIN((uint64_t)device_bytes / OCFS2_BLOCK_BYTES, UINT32_MAX);
	/* The kernel adds to the superblock's number outside its journal. */
	if (super.bytes != (int64_t)before * OCFS2_BLOCK_BYTES &&
	    superblock_set_clusters(device, (uint32_t)before) < 0)
		return -1;
	uint64_t clusters = before;
	while (clusters + CLUSTERS_MIN <= most) {
		int more = (int)MIN(most - clusters, GROUP_CLUSTERS - clusters % GROUP_CLUSTERS);
		if (clusters % GROUP_CLUSTERS
			    ? ioctl(folder, GROUP_EXTEND, &more) < 0
			    : add_group(device, folder, &super, clusters, (uint32_t)more) < 0)
			return -1;
		clusters += (uint64_t)more;
	}
	return (int64_t)(clusters - before) * OCFS2_BLOCK_BYTES;
}
