/*
 * Limits the open files and the sockets of a cgroup, over all its processes.
 *
 * The kernel has only RLIMIT_NOFILE. That is for one process, and misses a file that is only
 * mapped, or on its way through a socket. So BPF programs at its security hooks count the objects
 * themselves, from their creation until they are freed. At the limit, open(2) and socket(2) fail
 * with EMFILE.
 *
 * The programs work while this process lives. What was open before they were loaded is not counted.
 */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_HANDLES_H
#define SUPERVISOR_SERVICES_PHP_CGI_HANDLES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum handle_kind {
	HANDLE_FILE,   /* a regular file on NFS */
	HANDLE_SOCKET, /* IPv4 or IPv6; also after close(2), while it still sends */
	HANDLE_KINDS,
};

struct handle_limits {
	uint64_t most[HANDLE_KINDS];
};

struct handle_counts {
	uint64_t open[HANDLE_KINDS];
	uint64_t refused[HANDLE_KINDS]; /* a total */
	uint64_t lost_locks;		/* a total: the NFS server had forgotten them */
};

/* BPF maps. A cgroup's id is the inode number of its directory. */
struct handles {
	int limits, counts; /* by cgroup */
	int owners;	    /* the cgroup of each counted object, by its address */
};

#define HANDLES_NONE       \
	{                  \
		-1, -1, -1 \
	} /* with it, the functions below do nothing */

/*
 * Needs CAP_BPF, CAP_PERFMON, the module nfsv4, and `bpf` among the kernel's security modules.
 * 0, or -1 after saying why. What could be loaded works even then.
 */
int handles_load(struct handles *handles, uint32_t cgroups_max);
/* Sets or changes the limits of a cgroup and those below it. A failure is logged. */
void handles_limit(const struct handles *handles, uint64_t cgroup, struct handle_limits limits);
/* All zero for a cgroup without limits. */
struct handle_counts handles_read(const struct handles *handles, uint64_t cgroup);
/* Forgets all cgroups but these. */
void handles_keep(const struct handles *handles, const uint64_t *cgroups, size_t count);

#endif
