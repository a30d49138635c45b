/* What each site does with its NFS mount below /srv, from /proc/self/mountstats. Pure. */
#ifndef SUPERVISOR_SERVICES_LIMITS_MOUNT_USAGE_H
#define SUPERVISOR_SERVICES_LIMITS_MOUNT_USAGE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct mount_usage {
	const char *site; /* given by the caller; the rest starts at 0 */
	bool found;
	uint64_t bytes;	    /* a total: read from the file server and written to it */
	uint64_t waited_ms; /* a total: from sending each request until its response */
};

void mount_usage_read(FILE *table, struct mount_usage *usage, size_t count);

#endif
