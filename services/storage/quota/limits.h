/*
 * What the users of a mounted filesystem have filled, and how much they may (quotactl(2)). The
 * kernel counts by who owns a file, and refuses what goes beyond with EDQUOT.
 */
#ifndef SUPERVISOR_SERVICES_QUOTA_LIMITS_H
#define SUPERVISOR_SERVICES_QUOTA_LIMITS_H

#include <stdint.h>

struct usage {
	uint64_t bytes, bytes_limit, files, files_limit; /* a limit of 0: none */
};

/* Limits hold from now on, until it is unmounted. -1 with errno; ESRCH: it does not count. */
int limits_turn_on(const char *device);
/* -1 with errno. */
int limits_read(const char *device, uint32_t user, struct usage *usage);
/* Only the limits of `usage` count. -1 with errno. */
int limits_set(const char *device, uint32_t user, const struct usage *usage);

/* A file takes room besides what it holds: so many may be in a quota of so many bytes. */
uint64_t limits_files(uint64_t bytes);
/* The bytes of the disk that a user takes, with the inodes. */
uint64_t limits_footprint(const struct usage *usage);

#endif
