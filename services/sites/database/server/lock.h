/*
 * The lock that only one process of the cluster can hold: whoever runs the database server. It is
 * one of the kernel's lock manager, which the filesystem under the server's files uses as well
 * (services/storage/dlm/README.md). So it is free when its last holder's process has ended, all
 * that this had begun to write included, or when his machine cannot write any more, as the fencing
 * decides: never by a clock.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOCK_H
#define SUPERVISOR_SERVICES_DATABASE_LOCK_H

#include <sys/types.h>

/* Joins the lock's lockspace, as root; `user` may take the lock then. While this node is in it, the
 * filesystem's lock manager runs. -1 with a message printed. */
int lock_join(uid_t user);
int lock_leave(void);

/*
 * What the lock is taken by, from `device`, its lockspace's: it is held as long as any process has
 * this descriptor, which stays open over exec(2). -1 with a message printed.
 */
int lock_open(const char *device);

/* Waits until the lock is had: 0. -1 with a message printed. */
int lock_take(int fd);

#endif
