/*
 * `lock-down = yes` of a machine's profile: once all that it wants is up, the kernel takes no more
 * modules until the next boot, and PID 1 gives up what neither it nor a service needs.
 */
#ifndef SUPERVISOR_INIT_LOCK_DOWN_H
#define SUPERVISOR_INIT_LOCK_DOWN_H

#include "src/init/supervise.h"

/* Once, when it is time. */
void lock_down_if_due(struct supervisor *supervisor);
/* Why modules can be loaded still, where they should not; "" if all is as it should be. Returns
 * text. */
const char *lock_down_missing(const struct supervisor *supervisor, char *text, size_t text_bytes);

#endif
