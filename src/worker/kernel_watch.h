/*
 * For workers that reset a machine whose kernel is stuck. These functions use /proc only, so they
 * cannot get stuck with a filesystem.
 */
#ifndef SUPERVISOR_WORKER_KERNEL_WATCH_H
#define SUPERVISOR_WORKER_KERNEL_WATCH_H

/* The descriptor for kernel_watch_reset(), or -1 with a message. Call it at the start, so that a
 * watchdog that could not do its job is seen to fail. */
int kernel_watch_open(void);
/* Calls `each` with /proc/PID/status of every kernel thread. No process can pose as one. */
void kernel_watch_threads(void (*each)(void *owner, int pid, const char *status), void *owner);
/* Logs `why`, prints the stacks of all blocked tasks on the console, and resets the machine without
 * writing. Returns only if the kernel refuses. */
void kernel_watch_reset(int fd, const char *why);

#endif
