#include "src/kernel/disks.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"

#define SERIAL_BYTES 256

static bool is_blank(char c)
{
	return c == ' ' || c == '\n' || c == '\0';
}

static bool has_serial(const char *directory, const char *disk, const char *serial)
{
	/* Of SCSI disks, which SATA ones look like, a page as the disk sent it: four bytes of
	 * header (SPC-4, "Unit Serial Number VPD page"). */
	static const struct {
		const char *file;
		size_t header;
	} places[] = {{"serial", 0}, {"device/serial", 0}, {"device/vpd_pg80", 4}};
	char path[PATH_MAX], found[SERIAL_BYTES];

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		snprintf(path, sizeof(path), "%s/%s/%s", directory, disk, places[i].file);
		int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		ssize_t end = read(fd, found, sizeof(found)), begin = (ssize_t)places[i].header;
		close(fd);
		while (begin < end && is_blank(found[end - 1]))
			end--;
		while (begin < end && is_blank(found[begin]))
			begin++;
		if (begin < end && (size_t)(end - begin) == strlen(serial) &&
		    memcmp(found + begin, serial, strlen(serial)) == 0)
			return true;
	}
	return false;
}

int disks_find(const char *directory, const char *serial, char name[DISKS_NAME_BYTES])
{
	FOR_EACH_ENTRY (entry, opendir(directory))
		if (strlen(entry.name) < DISKS_NAME_BYTES &&
		    has_serial(directory, entry.name, serial)) {
			strcpy(name, entry.name);
			return 0;
		}
	return -1;
}

/* Two partitions of that name are none: either could be the wrong one. */
static int find_partition(const char *label, char name[DISKS_NAME_BYTES])
{
	char wanted[128], facts[512];
	int found = 0;

	snprintf(wanted, sizeof(wanted), "\nPARTNAME=%s\n", label);
	FOR_EACH_ENTRY (entry, opendir("/sys/class/block")) {
		small_file_readf(facts, sizeof(facts), "/sys/class/block/%s/uevent", entry.name);
		if (strstr(facts, wanted) && strlen(entry.name) < DISKS_NAME_BYTES) {
			strcpy(name, entry.name);
			found++;
		}
	}
	if (found > 1)
		log_warnx("found %d partitions called %s, expected one", found, label);
	return found == 1 ? 0 : -1;
}

int disks_path(const char *disk, char *path, size_t path_bytes)
{
	static const char prefix[] = "serial:", partition[] = "partition:";
	char name[DISKS_NAME_BYTES];
	int n = -1;

	if (strncmp(disk, "/dev/", 5) == 0) {
		n = snprintf(path, path_bytes, "%s", disk);
	} else if (strncmp(disk, prefix, sizeof(prefix) - 1) == 0) {
		if (disks_find("/sys/block", disk + sizeof(prefix) - 1, name) == 0)
			n = snprintf(path, path_bytes, "/dev/%s", name);
	} else if (strncmp(disk, partition, sizeof(partition) - 1) == 0) {
		if (find_partition(disk + sizeof(partition) - 1, name) == 0)
			n = snprintf(path, path_bytes, "/dev/%s", name);
	} else {
		log_warnx("find disk: found \"%s\", expected /dev/PATH, serial:NAME or "
			  "partition:NAME",
			  disk);
		return -1;
	}
	if (n < 0 || (size_t)n >= path_bytes || access(path, F_OK) != 0) {
		log_warnx("find disk %s: this machine has none", disk);
		return -1;
	}
	return 0;
}
