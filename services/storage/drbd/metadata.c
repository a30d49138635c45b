#include "services/storage/drbd/metadata.h"

#include <endian.h>
#include <errno.h>
#include <unistd.h>

#include "src/kernel/blank.h"

#define SECTOR_BYTES  512
#define MAGIC	      0x8374026b
#define MAGIC_UNCLEAN 0x8374026c

/* Big-endian: struct meta_data_on_disk of drivers/block/drbd/drbd_main.c. */
struct superblock {
	_Alignas(DRBD_BLOCK_BYTES) uint64_t sectors;
	uint32_t generations_and_flags[13], magic, activity_log[3];
	uint32_t bitmap_sector; /* negative: from this block */
	uint32_t bytes_per_bit;
};

int drbd_read_layout(int disk, struct drbd_layout *layout)
{
	static struct superblock super;
	const int64_t at = (blank_size(disk) / DRBD_BLOCK_BYTES - 1) * DRBD_BLOCK_BYTES;

	errno = EMEDIUMTYPE;
	if (pread(disk, &super, sizeof(super), at) != sizeof(super))
		return -1;
	const int64_t bitmap = at + (int64_t)(int32_t)be32toh(super.bitmap_sector) * SECTOR_BYTES;
	layout->blocks = be64toh(super.sectors) / (DRBD_BLOCK_BYTES / SECTOR_BYTES);
	layout->bitmap_offset = (uint64_t)bitmap;
	if ((be32toh(super.magic) != MAGIC && be32toh(super.magic) != MAGIC_UNCLEAN) ||
	    be32toh(super.bytes_per_bit) != DRBD_BLOCK_BYTES || layout->blocks == 0 ||
	    bitmap / DRBD_BLOCK_BYTES < (int64_t)layout->blocks ||
	    bitmap + (int64_t)layout->blocks / 8 >= at)
		return -1;
	return 0;
}

int drbd_mark_block(int disk, const struct drbd_layout *layout, uint64_t block)
{
	static _Alignas(DRBD_BLOCK_BYTES) uint8_t page[DRBD_BLOCK_BYTES];
	const uint64_t byte = layout->bitmap_offset + block / 8;
	const off_t at = (off_t)(byte - byte % sizeof(page));

	errno = ERANGE;
	if (block >= layout->blocks || pread(disk, page, sizeof(page), at) != sizeof(page))
		return -1;
	page[byte % sizeof(page)] |= (uint8_t)(1 << block % 8);
	return pwrite(disk, page, sizeof(page), at) == sizeof(page) ? 0 : -1;
}
