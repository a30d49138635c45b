/* For a worker whose file has `listen` and nothing else to wait for: a process for each client. */
#ifndef SUPERVISOR_WORKER_CLIENTS_H
#define SUPERVISOR_WORKER_CLIENTS_H

#include <stddef.h>

/*
 * Accepts at the socket that is our standard input. In a process of its own, whose exit code it
 * returns, serve() gets each client, and how many others are being served.
 */
[[noreturn]] void clients_serve(int (*serve)(void *owner, int fd, size_t others), void *owner);

#endif
