/* The interfaces of the tunnel (feature.h). They outlive the process. A failure ends it. */
#ifndef SUPERVISOR_SERVICES_NETWORK_WIREGUARD_H
#define SUPERVISOR_SERVICES_NETWORK_WIREGUARD_H

#include "src/kernel/netlink.h"
#include "src/worker/worker.h"

#define WIREGUARD_OVERHEAD 60
#define VXLAN_OVERHEAD	   50

struct wireguard {
	struct netlink outside, inside;
	int tunnel_link, cluster_link;
	size_t peer_count;
	const struct cluster_node *peer[CLUSTER_NODES_MAX]; /* of the latest context */
};

/* Creates what is missing. The process is in the tunnel's namespace afterwards. */
void wireguard_open(struct wireguard *wireguard, const struct cluster_node *self);
/* Sessions with unchanged peers continue. */
void wireguard_set_peers(struct wireguard *wireguard, const struct worker_context *context);
void wireguard_set_mtu(struct wireguard *wireguard, uint32_t card_mtu);
/* Forgets the peer's session, and the time of its last handshake. A failure is only logged. */
void wireguard_reset_peer(const struct cluster *cluster, const struct cluster_node *peer);

#endif
