/*
 * Limits a cgroup's open files, locks, sockets and UDP traffic, over all its processes.
 *
 * The kernel has only RLIMIT_NOFILE. That is for one process, and misses a file that is only
 * mapped, or on its way through a socket. So BPF programs at its security hooks count the objects
 * themselves, from their creation until they are freed. At the limit, open(2) and socket(2) fail
 * with EMFILE, and a new lock with ENOLCK.
 *
 * UDP has no congestion control, so a flood would push NFS and FastCGI off the node's link. Beyond
 * the limit its packets are dropped, and send(2) fails with EPERM.
 *
 * The programs work while this process lives. What was open before they were loaded is not counted.
 */
#ifndef SUPERVISOR_SERVICES_LIMITS_METERS_H
#define SUPERVISOR_SERVICES_LIMITS_METERS_H

#include <stddef.h>
#include <stdint.h>

enum meter_kind {
	METER_FILES,   /* a regular file on NFS */
	METER_LOCKS,   /* a byte range of such a file. Of flock(2), each open file has only one */
	METER_SOCKETS, /* IPv4 or IPv6; also after close(2), while it still sends */
	METER_UDP,     /* packets in one second; one more for each full KiB */
	METER_KINDS,
};

struct meter_limits {
	uint64_t most[METER_KINDS];
};

struct meter_counts {
	uint64_t used[METER_KINDS];
	uint64_t second;	       /* for which used[METER_UDP] counts */
	uint64_t refused[METER_KINDS]; /* a total */
	uint64_t lost_locks;	       /* a total: the NFS server had forgotten them */
};

/*
 * BPF maps; with -1, the functions below do nothing. A cgroup's id is the inode number of its
 * directory.
 */
struct meters {
	int limits, counts; /* by cgroup */
	/* By address: the cgroup of a file or socket, and the number of an inode's locks. */
	int objects;
};

/*
 * For cgroups below the directory `tree`. Needs CAP_BPF, CAP_PERFMON, CAP_NET_ADMIN, the module
 * nfsv4, and `bpf` among the kernel's security modules.
 * 0, or -1 after saying why. What could be loaded works even then.
 */
int meters_load(struct meters *meters, int tree, uint32_t cgroups_max);
/* Sets or changes the limits of a cgroup and those below it. A failure is logged. */
void meters_limit(const struct meters *meters, uint64_t cgroup, struct meter_limits limits);
/* All zero for a cgroup without limits. */
struct meter_counts meters_read(const struct meters *meters, uint64_t cgroup);
/* Forgets all cgroups but these. */
void meters_keep(const struct meters *meters, const uint64_t *cgroups, size_t count);

#endif
