/* Which service's processes were killed by its system call filter, and for what: into its log, the
 * answer to `why`, and counts. */
#ifndef SUPERVISOR_INIT_DENIALS_H
#define SUPERVISOR_INIT_DENIALS_H

#include "src/init/supervise.h"

/*
 * Before anything is started. The kernel is asked to tell when the first service with a filter
 * starts: its first BPF program costs it as much as half a boot. Only the log process, whose filter
 * comes with this program, does not wait for that; denials_timer() sees to it a second later.
 */
void denials_init(struct supervisor *supervisor);
void denials_timer(struct supervisor *supervisor);
/* Whether a filter that is made now is to have its refusals told. */
bool denials_tell_refusals(const struct supervisor *supervisor);
/* It runs in a cgroup of its own, cgroup_id, from now on; or (0) in none. */
void denials_follow(struct instance *instance, uint64_t cgroup_id);
/* All that the kernel has told by now: before a process that it killed is spoken of. */
void denials_read(struct supervisor *supervisor);
/* Since the supervisor began. */
uint64_t denials_count(const struct instance *instance);

#endif
