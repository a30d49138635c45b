/*
 * A node's network cards, and the cluster's own network over them (docs/operate/network.md).
 *
 *   cluster0   VXLAN: one Ethernet segment, on which addresses move as they do on a switch
 *   wg0        WireGuard, which carries it; sources.h checks each frame against its sender
 *   card0 …    the provider's network, behind firewall.nft.in
 *
 * wg0 and the socket of cluster0 are in a network namespace of their own. Otherwise any process
 * could send a frame of its choice as a UDP packet.
 *
 * Gossip has its own encryption, and stays outside. In the tunnel it would wait behind DRBD, and for
 * kernel threads of a lower priority.
 */
#ifndef SUPERVISOR_SERVICES_NETWORK_FEATURE_H
#define SUPERVISOR_SERVICES_NETWORK_FEATURE_H

#include "services/node/network/card_line.h"
#include "src/kernel/netlink.h"
#include "src/site/site.h"

#define CLUSTER_LINK "cluster0"
#define TUNNEL_LINK  "wg0"
#define VXLAN_PORT   4789
#define PROBE_PORT   4790
#define CARD_MISSING "this machine has no such card, or the image lacks its driver"

struct expansion;

extern const struct feature network_feature;

struct network_node {
	uint8_t tunnel_key[KEY_BYTES];
	struct cards cards;
};

struct network_settings {
	bool wireguard, closes_private;
	uint16_t port, health_port, ssh_port;
	struct words operator_from, sites_may_reach;
	struct network_node *nodes; /* NULL: no node has one of our keys */
};

static inline struct network_settings *network_settings(const struct cluster *cluster)
{
	return feature_settings(&network_feature, KEYS_TOP, cluster->settings);
}

const struct network_node *network_node(const struct cluster *cluster,
					const struct cluster_node *node);
struct in_addr network_of(struct in_addr address, uint8_t length);
/* Whether a service address is outside the tunnel, on the first card. */
bool network_is_public(const struct cluster *cluster, const struct cluster_address *address);
bool network_admits_operator(const struct cluster *cluster, struct in_addr address);
/* The interface on which this node would hold the address. 0, or -1 with errno. */
int network_find_link(struct netlink *netlink, const struct cluster *cluster,
		      const struct cluster_node *self, const struct cluster_address *address,
		      struct netlink_link *link);
/* The WireGuard key of a node. Cluster files hold its public key, so this must never change. */
void network_tunnel_secret(const uint8_t node_secret[KEY_BYTES], uint8_t secret[KEY_BYTES]);
/* The variable listen6. */
bool network_read_listen6(struct expansion *e);

int cards_worker(int argc, char **argv);
int health_worker(int argc, char **argv);
int tunnel_worker(int argc, char **argv);

#endif
