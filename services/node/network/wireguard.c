#include "services/node/network/wireguard.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "services/node/network/links.h"
#include "services/node/network/sources.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/base/x25519.h"
#include "src/kernel/kernel_file.h"
#include "src/kernel/namespace.h"

#define WG	  "/usr/bin/wg"
#define NAMESPACE NAMESPACE_DIRECTORY "/_tunnel" /* no service address can have that name */
#define MARK	  1				 /* firewall.nft.in */

static int open_namespace(struct netlink *netlink)
{
	const int fd = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);

	if (fd < 0 || netlink_open(netlink, 0) < 0)
		fatal("open the network namespace");
	return fd;
}

static int index_of(struct netlink *netlink, const char *name)
{
	struct netlink_link link;

	return netlink_link_find(netlink, name, &link) == 0 ? link.index : 0;
}

void wireguard_open(struct wireguard *wireguard, const struct cluster_node *self)
{
	const int outside = open_namespace(&wireguard->outside);

	if (namespace_enter_or_create(NAMESPACE) < 0)
		exit(1);
	const int inside = open_namespace(&wireguard->inside);
	kernel_file_write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1");
	if (!index_of(&wireguard->inside, TUNNEL_LINK) &&
	    link_create_wireguard(&wireguard->outside, inside) < 0)
		fatal("create " TUNNEL_LINK);
	if (!index_of(&wireguard->outside, CLUSTER_LINK) &&
	    link_create_vxlan(&wireguard->inside, outside, self->address.address) < 0)
		fatal("create " CLUSTER_LINK);
	close(outside);
	close(inside);
	wireguard->tunnel_link = index_of(&wireguard->inside, TUNNEL_LINK);
	wireguard->cluster_link = index_of(&wireguard->outside, CLUSTER_LINK);
	if (netlink_link_set_up(&wireguard->inside, wireguard->tunnel_link, true) < 0 ||
	    (netlink_address_add(&wireguard->inside, wireguard->tunnel_link, self->address.address,
				 self->address.length) < 0 &&
	     errno != EEXIST))
		fatal("set " TUNNEL_LINK " up");
}

struct peer_words {
	char key[X25519_TEXT_BYTES], endpoint[INET_ADDRSTRLEN + 8], address[INET_ADDRSTRLEN];
};

static struct peer_words words_of(const struct cluster *cluster, const struct cluster_node *peer)
{
	const struct network_node *node = network_node(cluster, peer);
	struct peer_words words;

	x25519_text(node->tunnel_key, words.key);
	snprintf(words.endpoint, sizeof(words.endpoint), "%s:%u", inet_ntoa(peer->endpoint),
		 network_settings(cluster)->port);
	inet_ntop(AF_INET, &peer->address.address, words.address, sizeof(words.address));
	return words;
}

static void print_interface(FILE *out, const struct worker_context *context)
{
	uint8_t secret[KEY_BYTES], public_key[KEY_BYTES];
	char text[X25519_TEXT_BYTES];
	struct node_identity identity;

	worker_load_identity(&identity);
	network_tunnel_secret(identity.secret_key, secret);
	explicit_bzero(&identity, sizeof(identity));
	x25519_public(public_key, secret);
	if (memcmp(public_key, network_node(context->cluster, context->self)->tunnel_key,
		   KEY_BYTES) != 0)
		fatalx("found another tunnel-key in [node %s], expected %s", context->self->name,
		       x25519_text(public_key, text));
	fprintf(out, "[Interface]\nPrivateKey=%s\nListenPort=%u\nFwMark=%d\n",
		x25519_text(secret, text), network_settings(context->cluster)->port, MARK);
}

/* The filter first, so that no peer is ever without it. */
static void load_rules_and_peers(const struct wireguard *wireguard,
				 const struct worker_context *context)
{
	char *rules = NULL, *peers = NULL;
	size_t rules_bytes = 0, peers_bytes = 0;
	FILE *nft = open_memstream(&rules, &rules_bytes),
	     *wg = open_memstream(&peers, &peers_bytes);

	if (!nft || !wg)
		fatal("configure the tunnel");
	sources_print(nft, context->cluster);
	print_interface(wg, context);
	for (size_t i = 0; i < wireguard->peer_count; i++) {
		const struct peer_words words = words_of(context->cluster, wireguard->peer[i]);
		fprintf(wg, "[Peer]\nPublicKey=%s\nEndpoint=%s\nAllowedIPs=%s\n", words.key,
			words.endpoint, words.address);
	}
	if (fclose(nft) != 0 || fclose(wg) != 0)
		fatal("configure the tunnel");
	if (!subprocess_feed((char *[]){"/usr/sbin/nft", "-f", "-", NULL}, rules) ||
	    !subprocess_feed((char *[]){WG, "syncconf", TUNNEL_LINK, "/dev/stdin", NULL}, peers))
		exit(1);
	free(rules);
	free(peers);
}

void wireguard_set_peers(struct wireguard *wireguard, const struct worker_context *context)
{
	const struct cluster *cluster = context->cluster;

	for (size_t i = 0; i < wireguard->peer_count; i++)
		if (!cluster_find_node(cluster, wireguard->peer[i]->name))
			link_set_flooding(&wireguard->outside, wireguard->cluster_link,
					  wireguard->peer[i]->address.address, false);
	wireguard->peer_count = 0;
	for (const struct cluster_node *node = cluster->node;
	     node < cluster->node + cluster->node_count; node++) {
		if (node == context->self || node->key_count == 0 || cluster_is_host(node))
			continue;
		wireguard->peer[wireguard->peer_count++] = node;
		if (link_set_flooding(&wireguard->outside, wireguard->cluster_link,
				      node->address.address, true) < 0)
			fatal("add %s to " CLUSTER_LINK, node->name);
	}
	load_rules_and_peers(wireguard, context);
}

void wireguard_set_mtu(struct wireguard *wireguard, uint32_t card_mtu)
{
	const uint32_t inner = card_mtu - WIREGUARD_OVERHEAD;

	if (link_set_mtu(&wireguard->inside, wireguard->tunnel_link, inner) < 0 ||
	    link_set_mtu(&wireguard->outside, wireguard->cluster_link, inner - VXLAN_OVERHEAD) < 0)
		fatal("set the MTU of the tunnel");
	log_info("MTU %u, and %u inside the tunnel", card_mtu, inner - VXLAN_OVERHEAD);
	worker_status("MTU %u", card_mtu);
}

void wireguard_reset_peer(const struct cluster *cluster, const struct cluster_node *peer)
{
	struct peer_words words = words_of(cluster, peer);

	subprocess_feed((char *[]){WG, "set", TUNNEL_LINK, "peer", words.key, "remove", "peer",
				   words.key, "endpoint", words.endpoint, "allowed-ips",
				   words.address, NULL},
			"");
}
