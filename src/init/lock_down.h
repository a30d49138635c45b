/*
 * `lock-down = yes` of a machine's profile: once all that it wants is up, the kernel takes no more
 * modules until the next boot, and PID 1 gives up what neither it nor a service needs. Any service
 * file counts, because a site that wakes or a reload can add its service later.
 */
#ifndef SUPERVISOR_INIT_LOCK_DOWN_H
#define SUPERVISOR_INIT_LOCK_DOWN_H

#include "src/init/supervise.h"

/* The capabilities that it keeps for services. */
uint64_t lock_down_capabilities(const struct config *config);
/* Once, when it is time. */
void lock_down_if_due(struct supervisor *supervisor);
/* Why `config` needs a reboot of this machine; "" if it needs none. Returns text. */
const char *lock_down_obstacle(const struct supervisor *supervisor, const struct config *config,
			       char *text, size_t text_bytes);
/* Why modules can still be loaded, or why a reboot is needed; "" if neither. Returns text. */
const char *lock_down_missing(const struct supervisor *supervisor, char *text, size_t text_bytes);

#endif
