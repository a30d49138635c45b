/*
 * Whether a listening socket has clients: connections that were accepted from it, or wait to be,
 * and are not closed yet. Read from /proc/net/{tcp,tcp6,unix} (proc_pid_net(5)), which needs no
 * kernel module and never waits. Datagram sockets have none.
 */
#ifndef SUPERVISOR_PROCESS_CLIENTS_H
#define SUPERVISOR_PROCESS_CLIENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "src/config/service.h"

/* The local TCP ports that have a connection; all, if that cannot be told. A busy node's table has
 * thousands of lines, so it must not be read once for each site. */
struct clients_ports {
	uint8_t bits[(UINT16_MAX + 1) / 8];
};

void clients_find_ports(struct clients_ports *ports);
/* False: it has no client. True: ask one of the functions below. */
bool clients_possible(const struct listen_def *listen, const struct clients_ports *ports);

/* 1: it has. 0: it has none. -1 with errno: it cannot be told. */
int clients_connected(const struct listen_def *listen);
/* Likewise, but who was not accepted yet does not count. */
int clients_accepted(const struct listen_def *listen);
/* Likewise, but who is on this machine and called a loopback or Unix address does not count. */
int clients_remote(const struct listen_def *listen);

/* One line of such a file is a client of this socket. Lines of other forms are not. */
bool clients_line_tcp(const struct listen_def *listen, const char *line);
bool clients_line_remote(const struct listen_def *listen, const char *line);
bool clients_line_accepted(const struct listen_def *listen, const char *line);
bool clients_line_unix(const struct listen_def *listen, const char *line);

#endif
