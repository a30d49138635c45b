/*
 * The partitions of a node's disks. They are reached through the whole disk: the kernel does not
 * know those of a disk that was just installed. Functions that return false have logged why.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_DISK_H
#define SUPERVISOR_SERVICES_MACHINE_DISK_H

#include <stdint.h>

#include "src/kernel/disks.h"

#define SECTOR_BYTES	 ((size_t)512)
#define MIB		 ((size_t)1 << 20)
#define DISKS_MAX	 32
#define DISK_MODEL_BYTES 64
#define CHECKSUM_BYTES	 64 /* BLAKE2b, as b2sum(1) computes it */

struct disk {
	char name[DISKS_NAME_BYTES], path[DISKS_NAME_BYTES + 8];
	char model[DISK_MODEL_BYTES]; /* empty for virtio disks */
	uint64_t bytes, sector_bytes;
	bool read_only;
};

struct partition {
	int fd; /* of the disk */
	uint64_t start, bytes;
};

/* Disks and CDs, without loop and DRBD devices. Returns how many. */
size_t disk_list(struct disk disks[DISKS_MAX]);
bool disk_find(const char *name, struct disk *disk);
/* Opens the only disk that has a partition "boot". -1 silently: there is none, or several. */
int disk_open_system(void);

/* Looks for "supervisor-NAME" in the disk's GPT. Logs nothing. */
bool partition_exists(int fd, const char *name, struct partition *partition);
bool partition_find(int fd, const char *name, struct partition *partition);
bool partition_read(const struct partition *partition, uint64_t at, void *data, size_t bytes);
/* Returns when the data is on the disk. A later read comes from the disk too. */
bool partition_write(const struct partition *partition, uint64_t at, const void *data,
		     size_t bytes);

bool checksum_matches(const uint8_t found[CHECKSUM_BYTES], const char *hex);

#endif
