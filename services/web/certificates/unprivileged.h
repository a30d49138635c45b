/*
 * Children that parse what the authority, or any other server, sends. They run as a user of their
 * own, without a capability. That user has the number of the service's group; with group 0 they
 * stay root.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_UNPRIVILEGED_H
#define SUPERVISOR_SERVICES_CERTIFICATES_UNPRIVILEGED_H

#include <sys/types.h>

#include "src/process/landlock.h"

/* In the child. It then reaches no file but the system's and these. 0, or -1 with errno. */
int unprivileged_enter(const struct landlock_rule *rule, size_t count);
/* In the service, which has no capability to signal another user's process. Exits on failure. */
void unprivileged_kill(pid_t pid);

#endif
