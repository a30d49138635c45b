/*
 * Ends TCP connections of this machine (sock_diag(7), SOCK_DESTROY): who waits at one of them gets
 * ECONNABORTED at once, where a peer that is gone would let him wait for minutes. The kernel needs
 * its module tcp_diag for that.
 */
#ifndef SUPERVISOR_KERNEL_TCP_ABORT_H
#define SUPERVISOR_KERNEL_TCP_ABORT_H

#include <linux/inet_diag.h>
#include <netinet/in.h>
#include <stdbool.h>

#include "src/kernel/netlink.h"

/*
 * Those to `address`:`port` (host byte order); `unanswered`: only those whose connect(2) has not
 * been answered. Returns how many were ended, -1 with errno.
 */
int tcp_abort(struct in_addr address, uint16_t port, bool unanswered);
/* The same for established connections whose last segment has timed out. */
int tcp_abort_retransmitting(struct in_addr address, uint16_t port);

/* For who knows which: the kernel's end of it. netlink->fd is -1 with errno if there is none;
 * closed by netlink_close(). */
void tcp_abort_open(struct netlink *netlink);
/* One connection of a family, by its id (sock_diag(7)). 0, or -1 with errno: ENOENT, it has ended
 * by itself. */
int tcp_abort_one(struct netlink *netlink, uint8_t family, const struct inet_diag_sockid *id);

#endif
