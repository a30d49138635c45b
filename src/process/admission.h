/*
 * `listen-from`: a packet filter on the listening socket, which accepted sockets inherit. It drops
 * a stranger's SYN as if nobody were there. It is locked, because the service owns the socket too.
 *
 * Where this process may use bpf(2), the filter looks the addresses up in a map. Only this process
 * has the map, and can change it under the running service.
 */
#ifndef SUPERVISOR_PROCESS_ADMISSION_H
#define SUPERVISOR_PROCESS_ADMISSION_H

#include "src/config/service.h"

/* 0, or -1 with errno. `map` gets a descriptor for the caller to close in either case, or -1. */
int admission_attach(int socket_fd, const struct service_def *owner, int *map);
bool admission_is_same(const struct service_def *a, const struct service_def *b);
/* Whether a socket that was opened for `before` can be made to admit just those of `now`. */
bool admission_can_follow(const struct service_def *before, const struct service_def *now);
/* 0, or -1 with errno. An address that stays is admitted throughout. */
int admission_update(int map, const struct service_def *owner);

#endif
