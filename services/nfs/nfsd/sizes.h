/* The NFS server's settings for a machine (docs/reference/limits.md). Pure. */
#ifndef SUPERVISOR_SERVICES_NFSD_SIZES_H
#define SUPERVISOR_SERVICES_NFSD_SIZES_H

#include <sys/param.h>

#include "src/kernel/capacity.h"
#include "src/site/serving.h"

/* Of one address. A thread mostly waits for the disks, and has a buffer of 1 MiB. */
static inline unsigned nfsd_threads(struct capacity machine)
{
	return capacity_clamp(MIN(8 * machine.processors, machine.memory_mib / 128),
			      SERVING_THREADS, 128);
}

#endif
