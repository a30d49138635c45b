#include "services/storage/drbd/metadata.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "src/kernel/blank.h"

#define SECTOR_BYTES	       512
#define MAGIC		       0x8374026b
#define MAGIC_UNCLEAN	       0x8374026c
#define LOG_BLOCKS	       8
#define LOG_MAGIC	       0x69cb65a2
#define LOG_INITIALIZED	       0xffff
#define BYTES_PER_BITMAP_BLOCK (INT64_C(8) * DRBD_BLOCK_BYTES * DRBD_BLOCK_BYTES)

/* Big-endian: struct meta_data_on_disk of drivers/block/drbd/drbd_main.c. */
struct superblock {
	alignas(DRBD_BLOCK_BYTES) uint64_t sectors;
	uint32_t generations_and_flags[13], magic, metadata_sectors;
	uint32_t log_sector, log_extents,
		bitmap_sector; /* the sectors are negative: from this block */
	uint32_t bytes_per_bit;
	uint8_t rest[DRBD_BLOCK_BYTES - 84];
};

/* The metadata ends with the superblock. The activity log is before it, and the bitmap before that. */
static int64_t superblock_at(int64_t disk_bytes)
{
	return (disk_bytes / DRBD_BLOCK_BYTES - 1) * DRBD_BLOCK_BYTES;
}

static int64_t distance(uint32_t negative_sector)
{
	return -(int64_t)(int32_t)be32toh(negative_sector) * SECTOR_BYTES;
}

static bool read_superblock(int disk, int64_t at, struct superblock *super)
{
	errno = EMEDIUMTYPE;
	return pread(disk, super, sizeof(*super), at) == sizeof(*super) &&
	       (be32toh(super->magic) == MAGIC || be32toh(super->magic) == MAGIC_UNCLEAN) &&
	       be32toh(super->bytes_per_bit) == DRBD_BLOCK_BYTES;
}

/* Big-endian: struct al_transaction_on_disk of drivers/block/drbd/drbd_actlog.c. */
struct transaction {
	uint32_t magic, number, checksum;
	uint16_t type;
	uint8_t rest[DRBD_BLOCK_BYTES - 14];
};

bool drbd_has_only_new_log(int disk)
{
	static const struct transaction zeros;
	struct transaction block;
	struct blank_finding finding;
	const int64_t super = superblock_at(blank_size(disk));
	const int64_t log = super - (int64_t)LOG_BLOCKS * DRBD_BLOCK_BYTES;

	for (int64_t at = log; at <= super; at += DRBD_BLOCK_BYTES) {
		if (pread(disk, &block, sizeof(block), at) != sizeof(block))
			return false;
		const bool is_new =
			be32toh(block.magic) == LOG_MAGIC && be16toh(block.type) == LOG_INITIALIZED;
		if (!is_new && memcmp(&block, &zeros, sizeof(block)) != 0)
			return false;
	}
	return blank_check(disk, (uint64_t)log, &finding) == 1;
}

int drbd_read_layout(int disk, struct drbd_layout *layout)
{
	static struct superblock super;
	const int64_t at = superblock_at(blank_size(disk));

	if (!read_superblock(disk, at, &super))
		return -1;
	const int64_t bitmap = at - distance(super.bitmap_sector);
	layout->blocks = be64toh(super.sectors) / (DRBD_BLOCK_BYTES / SECTOR_BYTES);
	layout->bitmap_offset = (uint64_t)bitmap;
	if (layout->blocks == 0 || bitmap / DRBD_BLOCK_BYTES < (int64_t)layout->blocks ||
	    bitmap + (int64_t)layout->blocks / 8 >= at)
		return -1;
	return 0;
}

int drbd_mark_block(int disk, const struct drbd_layout *layout, uint64_t block)
{
	static alignas(DRBD_BLOCK_BYTES) uint8_t page[DRBD_BLOCK_BYTES];
	const uint64_t byte = layout->bitmap_offset + block / 8;
	const off_t at = (off_t)(byte - byte % sizeof(page));

	errno = ERANGE;
	if (block >= layout->blocks || pread(disk, page, sizeof(page), at) != sizeof(page))
		return -1;
	page[byte % sizeof(page)] |= (uint8_t)(1 << block % 8);
	return pwrite(disk, page, sizeof(page), at) == sizeof(page) ? 0 : -1;
}

/* Beyond `from_bytes` it writes zeros. */
static bool copy(int disk, int64_t from, int64_t from_bytes, int64_t to, int64_t to_bytes)
{
	static alignas(DRBD_BLOCK_BYTES) uint8_t chunk[256 * DRBD_BLOCK_BYTES];

	errno = EIO; /* of a short read or write */
	for (int64_t done = 0; done < to_bytes; done += (int64_t)sizeof(chunk)) {
		const int64_t bytes = MIN(to_bytes - done, (int64_t)sizeof(chunk));
		const int64_t old = MAX(MIN(from_bytes - done, bytes), 0);
		memset(chunk, 0, sizeof(chunk));
		if (pread(disk, chunk, (size_t)old, from + done) != old ||
		    pwrite(disk, chunk, (size_t)bytes, to + done) != bytes)
			return false;
	}
	return true;
}

int drbd_copy_metadata(int disk, int64_t start, int64_t old_bytes, int64_t new_bytes)
{
	static struct superblock super;
	const int64_t from = start + superblock_at(old_bytes),
		      to = start + superblock_at(new_bytes);

	if (!read_superblock(disk, from, &super))
		return -1;
	const int64_t log = distance(super.log_sector);
	const int64_t old_bitmap = distance(super.bitmap_sector) - log;
	const int64_t bitmap = ((new_bytes - 1) / BYTES_PER_BITMAP_BLOCK + 1) * DRBD_BLOCK_BYTES;
	if (log <= 0 || old_bitmap <= 0 || old_bitmap > bitmap || to - log - bitmap <= from)
		return -1;
	super.bitmap_sector = htobe32((uint32_t)(-(log + bitmap) / SECTOR_BYTES));
	super.metadata_sectors =
		htobe32((uint32_t)((log + bitmap + DRBD_BLOCK_BYTES) / SECTOR_BYTES));
	if (!copy(disk, from - log - old_bitmap, old_bitmap, to - log - bitmap, bitmap) ||
	    !copy(disk, from - log, log, to - log, log) ||
	    pwrite(disk, &super, sizeof(super), to) != sizeof(super))
		return -1;
	return fdatasync(disk);
}
