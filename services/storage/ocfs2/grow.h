/*
 * Lets the mounted filesystem use all of its device. Only one data node may do this.
 *
 * `tunefs.ocfs2 -S` makes the same requests to the kernel, but asks a cluster manager first.
 * Each group of 126 MiB is one transaction, so a power cut leaves a filesystem between the two sizes.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_GROW_H
#define SUPERVISOR_SERVICES_OCFS2_GROW_H

#include <stdint.h>

/* `device` has O_RDWR and O_DIRECT. `folder` is in the filesystem. Returns the bytes that were added,
 * or -1 with errno. */
int64_t filesystem_grow(int device, int folder);

#endif
