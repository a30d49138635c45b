/* The size of this machine, from which services derive their settings
 * (docs/reference/limits.md). */
#ifndef SUPERVISOR_KERNEL_CAPACITY_H
#define SUPERVISOR_KERNEL_CAPACITY_H

#include <stdint.h>

struct capacity {
	uint64_t memory_mib, processors;
};

/* Needs no file. What the kernel does not report is 0, which gives the smallest settings. */
struct capacity capacity_read(void);

static inline unsigned capacity_clamp(uint64_t value, unsigned least, unsigned most)
{
	if (value < least)
		return least;
	return value > most ? most : (unsigned)value;
}

#endif
