#include "services/storage/ocfs2/superblock.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#define CLUSTERS_AT	   0x14
#define COMPAT_AT	   0xdc
#define RO_COMPAT_AT	   0xe4
#define FIRST_BITMAP_AT	   0x108
#define COMPAT_COPIES	   0x0001U
#define INCOMPAT_DISCONTIG 0x2000U
#define RO_COMPAT_QUOTAS   0x0002U

int ocfs2_read_block(int device, uint64_t number, const char *signature, struct ocfs2_block *block)
{
	const ssize_t got = pread(device, block, sizeof(*block), (off_t)number * OCFS2_BLOCK_BYTES);

	if (got == sizeof(*block) && memcmp(block->byte, signature, strlen(signature)) == 0)
		return 0;
	if (got >= 0)
		errno = EUCLEAN;
	return -1;
}

int ocfs2_write_block(int device, uint64_t number, const struct ocfs2_block *block)
{
	errno = ENOSPC; /* of a short write */
	if (pwrite(device, block, sizeof(*block), (off_t)number * OCFS2_BLOCK_BYTES) !=
	    sizeof(*block))
		return -1;
	return fdatasync(device);
}

static uint32_t number_at(const struct ocfs2_block *block, size_t at)
{
	uint32_t number;

	memcpy(&number, block->byte + at, sizeof(number));
	return le32toh(number);
}

int superblock_read(int device, struct superblock *super)
{
	struct ocfs2_block block;

	if (ocfs2_read_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, SUPER_SIGNATURE, &block) < 0)
		return -1;
	*super = (struct superblock){
		.local = number_at(&block, INCOMPAT_AT) & INCOMPAT_LOCAL,
		.quotas = number_at(&block, RO_COMPAT_AT) & RO_COMPAT_QUOTAS,
		.copies = number_at(&block, COMPAT_AT) & COMPAT_COPIES,
		.discontiguous = number_at(&block, INCOMPAT_AT) & INCOMPAT_DISCONTIG,
		.bytes = (int64_t)number_at(&block, CLUSTERS_AT) * OCFS2_BLOCK_BYTES,
		.first_bitmap = number_at(&block, FIRST_BITMAP_AT),
	};
	return 0;
}

int superblock_set_clusters(int device, uint32_t clusters)
{
	const uint32_t number = htole32(clusters);
	struct ocfs2_block block;

	if (ocfs2_read_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, SUPER_SIGNATURE, &block) < 0)
		return -1;
	memcpy(block.byte + CLUSTERS_AT, &number, sizeof(number));
	return ocfs2_write_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, &block);
}
