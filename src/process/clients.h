/*
 * Whether a listening socket has clients: connections that were accepted from it, or wait to be,
 * and are not closed yet. Read from /proc/net/{tcp,tcp6,unix} (proc_pid_net(5)), which needs no
 * kernel module and never waits. Datagram sockets have none.
 */
#ifndef SUPERVISOR_PROCESS_CLIENTS_H
#define SUPERVISOR_PROCESS_CLIENTS_H

#include <stdbool.h>

#include "src/base/arena.h"
#include "src/config/service.h"

/* A busy node's tables have thousands of lines, so they must not be read once for each site. A
 * snapshot reads each table at the first question about it. All zero at first. */
struct clients_snapshot {
	struct arena arena;
	struct clients_table *tcp, *tcp6, *local;
};

/* It can be used again, and then reads the tables again. */
void clients_snapshot_free(struct clients_snapshot *snapshot);

/* 1: it has. 0: it has none. -1 with errno: it cannot be told. */
int clients_connected(struct clients_snapshot *snapshot, const struct listen_def *listen);
/* Likewise, but who was not accepted yet does not count. */
int clients_accepted(struct clients_snapshot *snapshot, const struct listen_def *listen);
/* Likewise, but who is on this machine and called a loopback or Unix address does not count. */
int clients_remote(struct clients_snapshot *snapshot, const struct listen_def *listen);

/* One line of such a file is a client of this socket. Lines of other forms are not. */
bool clients_line_tcp(const struct listen_def *listen, const char *line);
bool clients_line_remote(const struct listen_def *listen, const char *line);
bool clients_line_accepted(const struct listen_def *listen, const char *line);
bool clients_line_unix(const struct listen_def *listen, const char *line);

#endif
