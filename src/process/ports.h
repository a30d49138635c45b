/*
 * Which ports a service may bind, connect to and send to: BPF programs at its cgroup, which root
 * cannot take off from inside, and which hold for whatever it starts.
 */
#ifndef SUPERVISOR_PROCESS_PORTS_H
#define SUPERVISOR_PROCESS_PORTS_H

#include "src/config/service.h"

#define PORTS_BITS                                                              \
	(1u << CAGE_TCP_BIND | 1u << CAGE_TCP_CONNECT | 1u << CAGE_DENY_PORTS | \
	 1u << CAGE_TCP_CONNECTIONS | 1u << CAGE_TCP_REDIRECT)

/* The services of a slice have one count for `tcp-connections`. The parent attaches it, because
 * two children would race. Returns 0 or an errno. */
int ports_prepare_slice(const struct service_def *service, int cgroup_fd);

/* In the child, as root: what the cage has of PORTS_BITS, in place of the programs of an earlier
 * start. 0, or -1 with errno; EOPNOTSUPP: it has no cgroup. Async-signal-safe. */
int ports_attach(const struct service_def *service, int cgroup_fd);

#endif
