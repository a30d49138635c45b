/*
 * Elects one of several processes to watch a file server. All mounts of a server share one
 * connection, so one process can follow its moves for hundreds of sites.
 *
 * The watcher holds the lock of a file. The others wait for its end.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_WATCHER_H
#define SUPERVISOR_SERVICES_SHARE_WATCHER_H

/*
 * -1: the caller watches until it ends; also after an error, which is printed. Else a pidfd of the
 * watcher: when it is readable, close it and try again.
 */
int watcher_elect(const char *path);

#endif
