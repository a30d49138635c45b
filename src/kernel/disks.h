/*
 * Which disk is meant by a serial number: of virtio, SCSI, SATA and NVMe disks, each of which the
 * kernel shows in another way.
 */
#ifndef SUPERVISOR_KERNEL_DISKS_H
#define SUPERVISOR_KERNEL_DISKS_H

#include <stddef.h>

#define DISKS_NAME_BYTES 64

/* Its name, such as "vda". `directory`: /sys/block. -1: there is none. */
int disks_find(const char *directory, const char *serial, char name[DISKS_NAME_BYTES]);
/* The path of "/dev/PATH", "serial:NAME" or "partition:NAME". 0, or -1 with a message logged. */
int disks_path(const char *disk, char *path, size_t path_bytes);

#endif
