/*
 * Elects one of several processes to watch a file server. All mounts of a server share one
 * connection, so one process can follow its moves for hundreds of sites.
 *
 * The watcher has a FIFO open for writing, and holds its lock. The others wait for the hangup.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_WATCHER_H
#define SUPERVISOR_SERVICES_SHARE_WATCHER_H

#include <stdbool.h>

/*
 * True: the caller watches until it and its children close *fd. Also after an error, which is
 * printed. False: another process does; close *fd and try again when poll(2) reports an event on it.
 */
bool watcher_elect(const char *fifo, int *fd);

#endif
