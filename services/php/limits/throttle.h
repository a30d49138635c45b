/*
 * All sites of a node share the slots of its NFS session, and the kernel has no limit for a cgroup's
 * requests. So a site that keeps too many at its file server is frozen for three quarters of the
 * time. Its requests end meanwhile, and the slots and the disks are free for the others.
 *
 * A process freezes only on its way out of the kernel, so it holds no lock of the kernel then.
 */
#ifndef SUPERVISOR_SERVICES_LIMITS_THROTTLE_H
#define SUPERVISOR_SERVICES_LIMITS_THROTTLE_H

#include <stddef.h>

#define THROTTLE_RUN_MS 100 /* between two pauses */

/* `tree`: the cgroup of all services. Freezes the slices of these sites, waits, and thaws them. */
void throttle_pause(int tree, const char *const *sites, size_t count);
/* For a slice that a killed process has left frozen. */
void throttle_thaw(int tree, const char *site);

#endif
