/*
 * DRBD's settings for a machine (docs/reference/limits.md). Pure. DRBD neither compares these with
 * the peer's nor sends them to it, so the two nodes may differ.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_SIZES_H
#define SUPERVISOR_SERVICES_DRBD_SIZES_H

#include "src/kernel/capacity.h"

/* Of 4 MiB each. A write outside of them costs a metadata write; a crash, a resync of them all. */
static inline unsigned drbd_al_extents(uint64_t disk_mib)
{
	return capacity_clamp(disk_mib / 32 / 4, 67, 1237);
}

/* Pages. A resync requests at most half of them in 0.1 s: 2048 allow only 40 MiB/s. */
static inline unsigned drbd_max_buffers(struct capacity machine)
{
	return capacity_clamp(2 * machine.memory_mib, 2048, 20000);
}

/* MiB/s that a resync keeps while the sites use the disk: below a third of a gigabit link. */
static inline unsigned drbd_min_rate(struct capacity machine)
{
	return capacity_clamp(4 * machine.processors, 4, 32);
}

#endif
