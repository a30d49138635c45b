/*
 * Makes the kernel forget the names that it has cached of one mount, so that it looks each file up
 * again. services/nfs/changes/changes.h says when that is needed.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FORGET_H
#define SUPERVISOR_SERVICES_SHARE_FORGET_H

#include <sys/types.h>

/* The socket for the requests of `hear-changes`. Open it before the mount. -1 with errno. */
int forget_listen(const char *site);
/* Starts a child that serves them, because the kernel may wait for the server. */
pid_t forget_start(int listener, const char *directory);
void forget_stop(pid_t child, const char *site);

#endif
