#include "services/storage/drbd/partition.h"

#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <linux/blkpg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "services/storage/drbd/metadata.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"

#define PROGRAM	     "/usr/sbin/sfdisk" /* only images with --disk have it */
#define SFDISK	     PROGRAM, "--quiet", "--no-reread", "--no-tell-kernel"
#define SECTOR_BYTES 512
#define MIB	     (INT64_C(1) << 20)
#define TABLE_BYTES  (INT64_C(34) * SECTOR_BYTES) /* the copy of the GPT at the disk's end */

struct growth {
	char disk[PATH_MAX];
	int number;
	int64_t start, old_bytes, new_bytes;
};

static int64_t attribute(const char *folder, const char *name)
{
	char path[2 * PATH_MAX], text[32];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	small_file_read(AT_FDCWD, path, text, sizeof(text));
	return strtoll(text, NULL, 10);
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

/* False: there is no room. The new metadata must overlap neither the old one nor the table's copy. */
static bool plan(const char *path, struct growth *growth)
{
	char link[PATH_MAX], folder[PATH_MAX];

	snprintf(link, sizeof(link), "/sys/class/block/%s", path + sizeof("/dev"));
	if (!realpath(link, folder) || !is_last(folder))
		return false;
	const int64_t end = (attribute(folder, "../size") * SECTOR_BYTES - TABLE_BYTES) / MIB * MIB;
	growth->number = (int)attribute(folder, "partition");
	growth->start = attribute(folder, "start") * SECTOR_BYTES;
	growth->old_bytes = attribute(folder, "size") * SECTOR_BYTES;
	growth->new_bytes = end - growth->start;
	snprintf(growth->disk, sizeof(growth->disk), "/dev/%s", basename(dirname(folder)));
	return growth->new_bytes - growth->old_bytes > 16 * MIB + growth->new_bytes / 16384;
}

static bool write_table(struct growth *growth)
{
	char number[16], size[48];

	snprintf(number, sizeof(number), "%d", growth->number);
	snprintf(size, sizeof(size), "size=%lld\n", (long long)(growth->new_bytes / SECTOR_BYTES));
	return subprocess_feed((char *[]){SFDISK, "--relocate", "gpt-bak-std", growth->disk, NULL},
			       "") &&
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

bool drbd_extend_partition(const char *path)
{
	struct growth growth;

	if (access(PROGRAM, F_OK) < 0 || !plan(path, &growth))
		return true;
	const int disk = open(growth.disk, O_RDWR | O_DIRECT | O_CLOEXEC);
	bool good = true;
	if (disk < 0 ||
	    drbd_copy_metadata(disk, growth.start, growth.old_bytes, growth.new_bytes) < 0)
		log_warn("%s stays smaller than its disk: copy DRBD's metadata", path);
	else if ((good = write_table(&growth) && tell_kernel(disk, &growth)))
		log_info("%s has grown from %lld to %lld MiB", path,
			 (long long)(growth.old_bytes / MIB), (long long)(growth.new_bytes / MIB));
	if (disk >= 0)
		close(disk);
	return good;
}
