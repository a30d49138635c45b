#include "services/storage/ocfs2/superblock.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/kernel/blank.h"

#define CLUSTERS_AT	   0x14
#define COMPAT_AT	   0xdc
#define INCOMPAT_AT	   0xe0
#define RO_COMPAT_AT	   0xe4
#define ROOT_AT		   0xe8
#define FIRST_BITMAP_AT	   0x108
#define LABEL_AT	   0x110
#define LABEL_BYTES	   64
#define COMPAT_COPIES	   0x0001U
#define INCOMPAT_LOCAL	   0x0008U
#define INCOMPAT_STACK	   0x0080U /* a cluster manager in user space */
#define INCOMPAT_REFCOUNT  0x1000U
#define INCOMPAT_DISCONTIG 0x2000U
#define RO_COMPAT_QUOTAS   0x0002U
#define REPAIR_LABEL	   "repairing"

/* The copies of the superblock, for emergencies. */
#define COPY_AT (INT64_C(1) << 30) /* the first one; each next is four times as far */
#define COPIES	6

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

uint64_t ocfs2_get(const struct ocfs2_block *block, size_t at, size_t bytes)
{
	uint64_t value = 0;

	memcpy(&value, block->byte + at, bytes);
	return le64toh(value);
}

void ocfs2_set(struct ocfs2_block *block, size_t at, size_t bytes, uint64_t value)
{
	value = htole64(value);
	memcpy(block->byte + at, &value, bytes);
}

void ocfs2_set_bit(uint8_t *bitmap, uint64_t bit)
{
	bitmap[bit / 8] |= (uint8_t)(1 << bit % 8);
}

uint64_t superblock_blocks(const struct superblock *super)
{
	return (uint64_t)super->bytes / OCFS2_BLOCK_BYTES;
}

static enum superblock_owner owner_of(const struct ocfs2_block *block)
{
	if (!(ocfs2_get(block, INCOMPAT_AT, 4) & INCOMPAT_LOCAL))
		return OWNER_CLUSTER;
	return memcmp(block->byte + LABEL_AT, REPAIR_LABEL, sizeof(REPAIR_LABEL)) == 0
		       ? OWNER_REPAIR
		       : OWNER_UPGRADE;
}

int superblock_read(int device, struct superblock *super)
{
	struct ocfs2_block block;

	if (ocfs2_read_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, SUPER_SIGNATURE, &block) < 0)
		return -1;
	*super = (struct superblock){
		.owner = owner_of(&block),
		.formatting =
			memcmp(block.byte + LABEL_AT, FORMAT_LABEL, sizeof(FORMAT_LABEL)) == 0,
		.reflinks = ocfs2_get(&block, INCOMPAT_AT, 4) & INCOMPAT_REFCOUNT,
		.quotas = ocfs2_get(&block, RO_COMPAT_AT, 4) & RO_COMPAT_QUOTAS,
		.copies = ocfs2_get(&block, COMPAT_AT, 4) & COMPAT_COPIES,
		.discontiguous = ocfs2_get(&block, INCOMPAT_AT, 4) & INCOMPAT_DISCONTIG,
		.bytes = (int64_t)ocfs2_get(&block, CLUSTERS_AT, 4) * OCFS2_BLOCK_BYTES,
		.generation = (uint32_t)ocfs2_get(&block, INODE_GENERATION_AT, 4),
		.root = ocfs2_get(&block, ROOT_AT, 4),
		.first_bitmap = ocfs2_get(&block, FIRST_BITMAP_AT, 4),
	};
	return 0;
}

int superblock_set_clusters(int device, uint32_t clusters)
{
	struct ocfs2_block block;

	if (ocfs2_read_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, SUPER_SIGNATURE, &block) < 0)
		return -1;
	ocfs2_set(&block, CLUSTERS_AT, 4, clusters);
	return ocfs2_write_block(device, SUPER_AT / OCFS2_BLOCK_BYTES, &block);
}

bool superblock_load(const char *device, struct superblock *super)
{
	const int fd = open(device, O_RDONLY | O_CLOEXEC);
	const bool good = fd >= 0 && superblock_read(fd, super) == 0;

	if (!good)
		log_warn("read the superblock of %s", device);
	if (fd >= 0)
		close(fd);
	return good;
}

/* The flags and the label are in one sector, which is written whole or not at all. */
static bool set_owner_at(int fd, int64_t at, enum superblock_owner owner)
{
	const uint64_t number = (uint64_t)at / OCFS2_BLOCK_BYTES;
	struct ocfs2_block block;

	if (ocfs2_read_block(fd, number, SUPER_SIGNATURE, &block) < 0)
		return at != SUPER_AT && errno == EUCLEAN; /* no copy here */
	ocfs2_set(&block, INCOMPAT_AT, 4,
		  (ocfs2_get(&block, INCOMPAT_AT, 4) & ~(INCOMPAT_LOCAL | INCOMPAT_STACK)) |
			  (owner == OWNER_CLUSTER ? INCOMPAT_STACK : INCOMPAT_LOCAL));
	strncpy((char *)block.byte + LABEL_AT, owner == OWNER_REPAIR ? REPAIR_LABEL : SUPER_LABEL,
		LABEL_BYTES);
	return ocfs2_write_block(fd, number, &block) == 0;
}

/* The copies come before the superblock that counts. */
bool superblock_set_owner(const char *device, enum superblock_owner owner)
{
	const int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);
	const int64_t size = fd < 0 ? -1 : blank_size(fd);
	int64_t at = COPY_AT;
	bool good = size > 0;

	for (int i = 0; good && i < COPIES && at < size; i++, at *= 4)
		good = set_owner_at(fd, at, owner);
	good = good && set_owner_at(fd, SUPER_AT, owner);
	if (!good)
		log_warn("change the superblock of %s", device);
	if (fd >= 0)
		close(fd);
	return good;
}
