/*
 * The TCP connections of this network namespace, as the kernel has them (sock_diag(7)). The kernel
 * needs its module tcp_diag for that. The socket is that of tcp_abort_open().
 */
#ifndef SUPERVISOR_KERNEL_TCP_LOOK_H
#define SUPERVISOR_KERNEL_TCP_LOOK_H

#include <linux/inet_diag.h>
#include <linux/tcp.h>
#include <stdint.h>

#include "src/config/cluster.h"
#include "src/kernel/netlink.h"

/* States of RFC 793 as the kernel numbers them (include/net/tcp_states.h); a set of them has a bit
 * for each. */
enum {
	TCP_LOOK_ESTABLISHED = 1,
	TCP_LOOK_SYN_SENT = 2,
	TCP_LOOK_SYN_RECEIVED = 3,
	TCP_LOOK_FIN_WAIT1 = 4,
	TCP_LOOK_CLOSE_WAIT = 8,
	TCP_LOOK_LAST_ACK = 9,
	TCP_LOOK_CLOSING = 11
};

struct tcp_connection {
	struct inet_diag_msg message; /* family, state, queues, addresses and ports */
	struct tcp_info info;	      /* as far as this kernel tells; the rest is 0 */
};

typedef void tcp_look_fn(const struct tcp_connection *connection, void *context);

/* Shows those of a family (AF_INET, AF_INET6) in one of these states, to that port of the other end
 * (host byte order; 0: any). 0, or -1 with errno. */
int tcp_look(struct netlink *netlink, uint8_t family, uint32_t states, uint16_t remote_port,
	     tcp_look_fn *show, void *context);

/* Whether its end here is one of the service address; also one that an IPv6 socket has accepted
 * over IPv4. */
bool tcp_look_is_at(const struct tcp_connection *connection, const struct cluster_address *address);

#endif
