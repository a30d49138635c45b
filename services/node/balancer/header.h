/* The header of the PROXY protocol, versions 1 and 2. Pure. */
#ifndef SUPERVISOR_SERVICES_BALANCER_HEADER_H
#define SUPERVISOR_SERVICES_BALANCER_HEADER_H

#include <netinet/in.h>
#include <stddef.h>

#define PROXY_LINE_BYTES   107	/* the longest header of version 1 */
#define PROXY_HEADER_BYTES 4096 /* version 2 allows more, but no balancer needs it */

/*
 * Returns the size of the header at the start of `bytes`; 0 if it is malformed or incomplete.
 * `address` gets an IPv4 client as ::ffff:a.b.c.d. A header without a client, such as that of a
 * health check, leaves `address` and `port` unchanged.
 */
size_t proxy_header_parse(const void *bytes, size_t size, struct in6_addr *address, uint16_t *port);

#endif
