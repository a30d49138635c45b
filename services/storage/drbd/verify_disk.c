#include "services/storage/drbd/verify_disk.h"

#include <endian.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/storage/drbd/metadata.h"
#include "services/storage/drbd/verify_record.h"
#include "src/base/clock.h"
#include "src/base/replace.h"

#define READ_BLOCKS   256
#define BLOCK_US      122 /* at least: 32 MiB/s */
#define PAUSE_TIMES   9
#define PAUSE_MOST_MS 10000

/* Of fs/ocfs2/ocfs2_fs.h. The offsets are bytes in a block. */
#define SUPER_BLOCK	   2
#define SUPER_CLUSTER_BITS 0xfc
#define SUPER_FIRST_GROUP  0x108
#define GROUP_OWN_BLOCK	   0x28
#define GROUP_BITMAP	   0x40
#define GROUP_CLUSTERS	   (UINT64_C(8) * (DRBD_BLOCK_BYTES - GROUP_BITMAP))
#define BLOCK_BITS	   12
#define CLUSTER_BITS_MOST  20

static alignas(DRBD_BLOCK_BYTES) uint8_t buffer[READ_BLOCKS * DRBD_BLOCK_BYTES];

static bool read_blocks(int disk, uint8_t *to, uint64_t first, size_t count)
{
	const size_t bytes = count * DRBD_BLOCK_BYTES;

	return pread(disk, to, bytes, (off_t)(first * DRBD_BLOCK_BYTES)) == (ssize_t)bytes;
}

static bool read_signed(int disk, uint64_t block, const char *signature)
{
	return read_blocks(disk, buffer, block, 1) &&
	       memcmp(buffer, signature, strlen(signature)) == 0;
}

static uint64_t number_at(const uint8_t *bytes)
{
	uint64_t number;

	memcpy(&number, bytes, sizeof(number));
	return le64toh(number);
}

size_t verify_disk_used(int disk, uint64_t *block, size_t count)
{
	if (!read_signed(disk, SUPER_BLOCK, "OCFSV2") || buffer[SUPER_CLUSTER_BITS] < BLOCK_BITS ||
	    buffer[SUPER_CLUSTER_BITS] > CLUSTER_BITS_MOST)
		return count;
	const int shift = buffer[SUPER_CLUSTER_BITS] - BLOCK_BITS;
	const uint64_t first_group = number_at(buffer + SUPER_FIRST_GROUP);
	uint64_t loaded = 0;
	bool valid = false;
	size_t used = 0;

	for (size_t i = 0; i < count; i++) {
		const uint64_t cluster = block[i] >> shift, bit = cluster % GROUP_CLUSTERS;
		const uint64_t group = cluster == bit ? first_group : (cluster - bit) << shift;
		if (group != loaded)
			valid = read_signed(disk, group, "GROUP01") &&
				number_at(buffer + GROUP_OWN_BLOCK) == group;
		loaded = group;
		/* A damaged bitmap must not hide itself. */
		if (!valid || block[i] == group || buffer[GROUP_BITMAP + bit / 8] & 1 << bit % 8)
			block[used++] = block[i];
	}
	return used;
}

/* The key is no secret: a site cannot make the disks differ, so a collision gains it nothing. */
static uint64_t digest_of(const uint8_t *data)
{
	static const uint8_t key[crypto_shorthash_KEYBYTES];
	uint8_t hash[crypto_shorthash_BYTES];

	if (data[0] == 0 && memcmp(data, data + 1, DRBD_BLOCK_BYTES - 1) == 0)
		return DIGEST_ZEROS;
	crypto_shorthash(hash, data, DRBD_BLOCK_BYTES, key);
	return number_at(hash) | UINT64_C(1) << 63;
}

static int keep(const uint8_t *data, uint64_t block, uint64_t digest, const char *node)
{
	const struct replace_options options = {.mode = 0600, .sync = true};
	char path[PATH_MAX];

	snprintf(path, sizeof(path), VERIFY_KEPT "/%" PRIu64 "-%s-%" PRIx64, block, node, digest);
	if (access(path, F_OK) == 0)
		return 0;
	return replace_file(AT_FDCWD, path, data, DRBD_BLOCK_BYTES, &options);
}

int verify_disk_digest(int disk, const uint64_t *block, size_t count, uint64_t *digest,
		       const char *keep_as)
{
	for (size_t first = 0, end = 0; first < count; first = end) {
		const uint64_t begun_us = clock_now_us(CLOCK_MONOTONIC);
		/* One read also covers the gaps between the blocks. */
		while (end < count && block[end] - block[first] < READ_BLOCKS &&
		       (end == first || block[end] > block[end - 1]))
			end++;
		const size_t span = block[end - 1] - block[first] + 1;
		const bool whole = read_blocks(disk, buffer, block[first], span);
		for (size_t i = first; i < end; i++) {
			uint8_t *data = buffer + (block[i] - block[first]) * DRBD_BLOCK_BYTES;
			const bool readable = whole || read_blocks(disk, data, block[i], 1);
			digest[i] = readable ? digest_of(data) : DIGEST_UNREADABLE;
			if (keep_as && readable && keep(data, block[i], digest[i], keep_as) < 0)
				return -1;
		}
		const uint64_t took_us = clock_now_us(CLOCK_MONOTONIC) - begun_us;
		const uint64_t pause_us = MAX(PAUSE_TIMES * took_us, span * BLOCK_US);
		poll(NULL, 0, (int)MIN(pause_us / 1000 + 1, PAUSE_MOST_MS));
	}
	return 0;
}
