/* The netlink requests that only cards and the tunnel need. Results as in src/kernel/netlink.h. */
#ifndef SUPERVISOR_SERVICES_NETWORK_LINKS_H
#define SUPERVISOR_SERVICES_NETWORK_LINKS_H

#include "services/node/network/card_line.h"
#include "src/kernel/netlink.h"

int link_rename(struct netlink *netlink, int index, const char *name);
int link_set_mtu(struct netlink *netlink, int index, uint32_t mtu);
/* The gateway is optional, and need not be in a network of the interface. The first default route
 * stays. Any other route replaces the one to its network, also that of an address. */
int link_add_route(struct netlink *netlink, int index, const struct ip_prefix *network,
		   const struct ip_prefix *gateway);

/* These appear in the namespace `target`. Their UDP sockets stay in that of `netlink`. */
int link_create_wireguard(struct netlink *netlink, int target);
int link_create_vxlan(struct netlink *netlink, int target, struct in_addr own);
/* Whether the VXLAN sends its broadcasts to that peer. */
int link_set_flooding(struct netlink *netlink, int index, struct in_addr peer, bool on);
/* Limits what each TCP connection of the tunnel has under way, in both directions. WireGuard has one
 * queue, in which locks and queries would otherwise wait behind megabytes of DRBD or NFS. */
int link_limit_windows(struct netlink *netlink, int index, const struct ipv4_prefix *own);

#endif
