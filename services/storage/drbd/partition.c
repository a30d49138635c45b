#include "services/storage/drbd/partition.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/blkpg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/metadata.h"
#include "src/base/dirname.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/kernel/disks.h"
#include "src/worker/worker.h"

#define OWN_PARTITION "partition:supervisor-data"
#define PROGRAM	      "/usr/sbin/sfdisk" /* only images with --disk have it */
#define SFDISK	      PROGRAM, "--quiet", "--no-reread", "--no-tell-kernel"
#define SECTOR_BYTES  512
#define MIB	      (INT64_C(1) << 20)
#define TABLE_BYTES   (INT64_C(34) * SECTOR_BYTES) /* the copy of the GPT at the disk's end */
#define CHECKSUM_AT   88			   /* of the entries, in a GPT header */

struct growth {
	char path[PATH_MAX], disk[PATH_MAX];
	int number;
	int64_t disk_bytes, start, old_bytes, new_bytes;
};

static int64_t attribute(const char *folder, const char *name)
{
	return (int64_t)small_file_number("%s/%s", folder, name);
}

static bool is_last(const char *folder)
{
	char pattern[2 * PATH_MAX];
	glob_t starts;

	snprintf(pattern, sizeof(pattern), "%s/../*/start", folder);
	if (glob(pattern, 0, NULL, &starts) != 0)
		return false;
	bool last = true;
	for (size_t i = 0; i < starts.gl_pathc; i++)
		last &= attribute(dirname(starts.gl_pathv[i]), "start") <=
			attribute(folder, "start");
	globfree(&starts);
	return last;
}

/* False: this disk is never extended. */
static bool plan(const char *disk, struct growth *growth)
{
	char link[2 * PATH_MAX], folder[PATH_MAX];

	if (!disk || strcmp(disk, OWN_PARTITION) != 0 || access(PROGRAM, F_OK) < 0 ||
	    disks_path(disk, growth->path, sizeof(growth->path)) < 0)
		return false;
	snprintf(link, sizeof(link), "/sys/class/block/%s", growth->path + sizeof("/dev"));
	if (!realpath(link, folder) || !is_last(folder))
		return false;
	growth->disk_bytes = attribute(folder, "../size") * SECTOR_BYTES;
	const int64_t end = (growth->disk_bytes - TABLE_BYTES) / MIB * MIB;
	growth->number = (int)attribute(folder, "partition");
	growth->start = attribute(folder, "start") * SECTOR_BYTES;
	growth->old_bytes = attribute(folder, "size") * SECTOR_BYTES;
	growth->new_bytes = end - growth->start;
	snprintf(growth->disk, sizeof(growth->disk), "/dev%s", strrchr(dirname(folder), '/'));
	return true;
}

/* The new metadata must overlap neither the old one nor the table's copy. */
static bool has_room(const struct growth *growth)
{
	return growth->new_bytes - growth->old_bytes > 16 * MIB + growth->new_bytes / 16384;
}

/* With its copy at the disk's present end. */
static bool rewrite_table(struct growth *growth)
{
	return subprocess_feed((char *[]){SFDISK, "--relocate", "gpt-bak-std", growth->disk, NULL},
			       "");
}

static bool write_table(struct growth *growth)
{
	char number[16], size[48];

	snprintf(number, sizeof(number), "%d", growth->number);
	snprintf(size, sizeof(size), "size=%lld\n", (long long)(growth->new_bytes / SECTOR_BYTES));
	return rewrite_table(growth) &&
	       subprocess_feed((char *[]){SFDISK, "--wipe=never", "--wipe-partitions=never", "-N",
					  number, growth->disk, NULL},
			       size);
}

static bool tell_kernel(int disk, const struct growth *growth)
{
	struct blkpg_partition partition = {
		.start = growth->start, .length = growth->new_bytes, .pno = growth->number};
	struct blkpg_ioctl_arg request = {
		.op = BLKPG_RESIZE_PARTITION, .datalen = sizeof(partition), .data = &partition};

	if (fsync(disk) == 0 && ioctl(disk, BLKPG, &request) == 0)
		return true;
	log_warn("%s: tell the kernel the new size of the data partition (a reboot does that too)",
		 growth->disk);
	return false;
}

/* The two headers then have different checksums of the entries. */
static bool is_torn(int disk, const struct growth *growth)
{
	static alignas(SECTOR_BYTES) uint8_t first[SECTOR_BYTES], copy[SECTOR_BYTES];

	return pread(disk, first, SECTOR_BYTES, SECTOR_BYTES) == SECTOR_BYTES &&
	       pread(disk, copy, SECTOR_BYTES, growth->disk_bytes - SECTOR_BYTES) == SECTOR_BYTES &&
	       memcmp(copy, "EFI PART", 8) == 0 &&
	       memcmp(first + CHECKSUM_AT, copy + CHECKSUM_AT, sizeof(uint32_t)) != 0;
}

/* False: DRBD must not attach. */
static bool extend(int disk, struct growth *growth)
{
	/* An attached DRBD holds it, and goes on writing its old metadata. */
	const int partition = open(growth->path, O_RDONLY | O_EXCL | O_CLOEXEC);

	if (partition < 0 || close(partition) < 0 ||
	    drbd_copy_metadata(disk, growth->start, growth->old_bytes, growth->new_bytes) < 0) {
		log_warn("%s stays smaller than its disk: copy DRBD's metadata", growth->path);
		return true;
	}
	if (!write_table(growth) || !tell_kernel(disk, growth))
		return false;
	log_info("%s has grown from %lld to %lld MiB", growth->path,
		 (long long)(growth->old_bytes / MIB), (long long)(growth->new_bytes / MIB));
	return true;
}

bool data_partition_can_grow(const char *disk)
{
	struct growth growth;

	return plan(disk, &growth) && has_room(&growth);
}

int data_partition_worker(int argc, char **argv)
{
	struct worker_context context;
	struct growth growth;

	(void)argc;
	(void)argv;
	worker_load_only(&context, NULL);
	if (!plan(context.self->disk, &growth))
		return 0;
	const int disk = open(growth.disk, O_RDWR | O_DIRECT | O_CLOEXEC);
	if (disk < 0) {
		log_warn("open %s", growth.disk);
		return 0; /* `drbd` deals with a broken disk */
	}
	if (is_torn(disk, &growth) && rewrite_table(&growth))
		log_info("%s: repaired its partition table", growth.disk);
	return !has_room(&growth) || extend(disk, &growth) ? 0 : 1;
}
