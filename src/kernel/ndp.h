/*
 * Neighbour advertisements for IPv6 addresses that move (RFC 4861): the counterpart of gratuitous
 * ARP (arp.h). Nobody is asked who has such an address before it is taken: its lease decides.
 */
#ifndef SUPERVISOR_KERNEL_NDP_H
#define SUPERVISOR_KERNEL_NDP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "src/kernel/netlink.h"

/* ICMPv6 with one option; its checksum is left to the kernel. */
#define NDP_ADVERTISEMENT_BYTES 32

/* Unsolicited, to override what neighbours have (7.2.6). */
void ndp_write(const struct in6_addr *address, const uint8_t mac[MAC_BYTES],
	       uint8_t bytes[NDP_ADVERTISEMENT_BYTES]);
/* Whether this ICMPv6 message is an advertisement of `address` by somebody else. */
bool ndp_conflicts(const uint8_t *bytes, size_t length, const struct in6_addr *address,
		   const uint8_t own_mac[MAC_BYTES]);

/*
 * A socket that sends advertisements from `address`, which must be on that interface, and gets
 * those of others; non-blocking, the caller closes it. -1 with errno.
 */
int ndp_open(int interface_index, const struct in6_addr *address);
/* To all nodes of the link. -1 with errno. */
int ndp_announce(int fd, int interface_index, const uint8_t own_mac[MAC_BYTES],
		 const struct in6_addr *address);

#endif
