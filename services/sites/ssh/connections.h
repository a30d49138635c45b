/* The open connections of a worker that has a process for each, counted by their source. */
#ifndef SUPERVISOR_SERVICES_SSH_CONNECTIONS_H
#define SUPERVISOR_SERVICES_SSH_CONNECTIONS_H

#include <netinet/in.h>
#include <sys/types.h>

#define CONNECTIONS_MAX 128

struct connection {
	pid_t pid;		/* 0: the place is free */
	struct in6_addr source; /* an IPv4 address as ::ffff:a.b.c.d */
	uint16_t port;
};

struct connections {
	size_t most, most_of_a_source; /* a source is an IPv4 address, or a /64 of IPv6 */
	unsigned long refused;
	struct connection place[CONNECTIONS_MAX];
};

/* Writes the source's address in its usual form, and returns `text`. */
const char *connection_source(const struct connection *connection, char text[INET6_ADDRSTRLEN]);
/* A free place, for the caller to fill. NULL: a limit is reached, which is logged now and then. */
struct connection *connections_admit(struct connections *all, const struct in6_addr *source);
/* Frees the places of the processes that have ended. */
void connections_reap(struct connections *all);

#endif
