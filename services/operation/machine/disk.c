#include "services/operation/machine/disk.h"

#include <ctype.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"

#define GPT_NAME_LENGTH 36
#define GPT_ENTRIES	16 /* ours are the first */

/* UEFI 2.10, 5.3 */
struct gpt {
	uint8_t mbr[SECTOR_BYTES], header[SECTOR_BYTES];
	struct {
		uint8_t type[16], id[16];
		uint64_t first, last, attributes;
		uint16_t name[GPT_NAME_LENGTH];
	} entry[GPT_ENTRIES];
};

static uint64_t attribute(const char *disk, const char *name)
{
	return small_file_number("/sys/block/%s/%s", disk, name);
}

/* Devices pad it with blanks, and may send any bytes. */
static void read_model(struct disk *disk)
{
	char path[PATH_MAX];
	size_t end = 0;

	snprintf(path, sizeof(path), "/sys/block/%s/device/model", disk->name);
	small_file_read(AT_FDCWD, path, disk->model, sizeof(disk->model));
	for (size_t i = 0; disk->model[i]; i++)
		if (isgraph((unsigned char)disk->model[i]))
			end = i + 1;
		else
			disk->model[i] = ' ';
	disk->model[end] = '\0';
}

static bool describe(const char *name, struct disk *disk)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "/sys/block/%s/device", name);
	if (strlen(name) >= sizeof(disk->name) || strchr(name, '/') || access(path, F_OK) < 0)
		return false;
	snprintf(disk->name, sizeof(disk->name), "%s", name);
	snprintf(disk->path, sizeof(disk->path), "/dev/%s", name);
	read_model(disk);
	disk->bytes = attribute(name, "size") * SECTOR_BYTES;
	disk->sector_bytes = attribute(name, "queue/logical_block_size");
	disk->read_only = attribute(name, "ro") || attribute(name, "removable");
	return disk->bytes > 0 && !attribute(name, "hidden");
}

size_t disk_list(struct disk disks[DISKS_MAX])
{
	size_t count = 0;

	FOR_EACH_ENTRY (entry, opendir("/sys/block"))
		count += count < DISKS_MAX && describe(entry.name, &disks[count]);
	return count;
}

bool disk_find(const char *name, struct disk *disk)
{
	if (describe(name, disk) && !disk->read_only && disk->sector_bytes == SECTOR_BYTES)
		return true;
	log_warnx("found \"%s\", expected a writable disk with sectors of 512 bytes", name);
	return false;
}

int disk_open_system(void)
{
	struct disk disks[DISKS_MAX];
	struct partition boot;
	const char *path = NULL;
	size_t found = 0;

	for (size_t i = 0, count = disk_list(disks); i < count; i++) {
		const int fd = disks[i].read_only ? -1 : open(disks[i].path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (partition_exists(fd, "boot", &boot)) {
			path = disks[i].path;
			found++;
		}
		close(fd);
	}
	return found == 1 ? open(path, O_RDWR | O_CLOEXEC) : -1;
}

bool partition_exists(int fd, const char *name, struct partition *partition)
{
	uint16_t wide[GPT_NAME_LENGTH] = {0};
	char full[GPT_NAME_LENGTH];
	struct gpt gpt;

	snprintf(full, sizeof(full), "supervisor-%s", name);
	for (size_t i = 0; full[i]; i++)
		wide[i] = htole16((uint8_t)full[i]);
	if (pread(fd, &gpt, sizeof(gpt), 0) != sizeof(gpt) ||
	    memcmp(gpt.header, "EFI PART", 8) != 0)
		return false;
	for (size_t i = 0; i < GPT_ENTRIES; i++) {
		const uint64_t first = le64toh(gpt.entry[i].first),
			       last = le64toh(gpt.entry[i].last);
		if (memcmp(gpt.entry[i].name, wide, sizeof(wide)) != 0 || last < first ||
		    last >= INT64_MAX / SECTOR_BYTES)
			continue;
		*partition = (struct partition){fd, first * SECTOR_BYTES,
						(last - first + 1) * SECTOR_BYTES};
		return true;
	}
	return false;
}

bool partition_find(int fd, const char *name, struct partition *partition)
{
	if (partition_exists(fd, name, partition))
		return true;
	log_warnx("expected exactly one disk with the partition supervisor-%s", name);
	return false;
}

static bool fits(const struct partition *partition, uint64_t at, size_t bytes)
{
	if (at <= partition->bytes && bytes <= partition->bytes - at)
		return true;
	log_warnx("found more than the %llu MiB that the partition holds",
		  (unsigned long long)(partition->bytes / MIB));
	return false;
}

bool partition_read(const struct partition *partition, uint64_t at, void *data, size_t bytes)
{
	if (!fits(partition, at, bytes))
		return false;
	errno = EIO; /* of a short read */
	if (pread(partition->fd, data, bytes, (off_t)(partition->start + at)) == (ssize_t)bytes)
		return true;
	log_warn("read the system disk");
	return false;
}

bool partition_write(const struct partition *partition, uint64_t at, const void *data, size_t bytes)
{
	const off_t offset = (off_t)(partition->start + at);

	if (!fits(partition, at, bytes))
		return false;
	errno = ENOSPC; /* of a short write */
	if (pwrite(partition->fd, data, bytes, offset) != (ssize_t)bytes ||
	    fdatasync(partition->fd) < 0) {
		log_warn("write the system disk");
		return false;
	}
	posix_fadvise(partition->fd, 0, 0, POSIX_FADV_DONTNEED);
	return true;
}

bool checksum_matches(const uint8_t found[CHECKSUM_BYTES], const char *hex)
{
	char text[2 * CHECKSUM_BYTES + 1];

	if (strcmp(sodium_bin2hex(text, sizeof(text), found, CHECKSUM_BYTES), hex) == 0)
		return true;
	log_warnx("the image is incomplete or damaged: found the checksum %.16s…, expected %.16s…",
		  text, hex);
	return false;
}
