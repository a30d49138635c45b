/*
 * What an image brings for process 1 alone, in the directory /image (image/bake.py writes it):
 *
 *   usr       the files below /usr, a squashfs: mounted there, so that they stay compressed in
 *             memory until somebody reads them
 *   parts/N   more files of /usr, a squashfs each: mounted at IMAGE_PARTS/N, to which /usr has
 *             links. Only its loop device keeps a part, so a service can move it out of memory
 *   memory    how many MiB a machine needs for this image
 *
 * None has to be there.
 */
#ifndef SUPERVISOR_MACHINE_IMAGE_H
#define SUPERVISOR_MACHINE_IMAGE_H

#include <stddef.h>

#define IMAGE_PART_FILES "/image/parts"
#define IMAGE_PARTS	 "/usr/lib/parts"

/* When /dev, /proc and /sys are mounted, and before any file below /usr is used. Says what is
 * wrong, first of all that the machine is too small. */
void image_open(void);

/* All memory of the machine in MiB, as its maker counts: with what the kernel took for itself. From
 * the text of /proc/zoneinfo; 0: it has none. */
size_t image_machine_mib(const char *zoneinfo, size_t page_bytes);
size_t image_memory_mib(void); /* of this machine */

#endif
