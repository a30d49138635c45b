#include "services/node/network/sources.h"

#include <arpa/inet.h>
#include <string.h>

#include "services/node/network/feature.h"
#include "src/kernel/namespace.h"

/* Offset and length in bits. The frame follows 16 bytes of UDP and VXLAN headers. */
#define SOURCE_MAC "@th,176,48"
#define ETHER_TYPE "@th,224,16"
#define IP_SOURCE  "@th,336,32"
#define ARP_SENDER "@th,352,32"

static void print_element(FILE *out, struct in_addr address, bool as_mac)
{
	uint8_t mac[MAC_BYTES];

	namespace_mac(address, mac);
	if (as_mac)
		fprintf(out, "0x%02x%02x%02x%02x%02x%02x, ", mac[0], mac[1], mac[2], mac[3], mac[4],
			mac[5]);
	else
		fprintf(out, "0x%08x, ", ntohl(address.s_addr));
}

static void print_elements(FILE *out, const struct cluster *cluster,
			   const struct cluster_node *node, bool as_mac)
{
	print_element(out, node->address.address, as_mac);
	for (size_t i = 0; i < cluster->address_count; i++)
		if (strcmp(cluster->address[i].role, node->role) == 0)
			print_element(out, cluster->address[i].address.address, as_mac);
}

void sources_print(FILE *out, const struct cluster *cluster)
{
	fputs("flush ruleset\ntable ip sources {\n", out);
	for (size_t i = 0; i < cluster->node_count; i++) {
		fprintf(out, "chain node%zu {\n" SOURCE_MAC " != { ", i);
		print_elements(out, cluster, &cluster->node[i], true);
		fputs("} drop\n" ETHER_TYPE " 0x0800 " IP_SOURCE " { ", out);
		print_elements(out, cluster, &cluster->node[i], false);
		fputs("} accept\n" ETHER_TYPE " 0x0806 " ARP_SENDER " { ", out);
		print_elements(out, cluster, &cluster->node[i], false);
		fputs("} accept\n}\n", out);
	}
	fprintf(out,
		"chain input {\ntype filter hook input priority 0; policy drop\nudp dport %d ip "
		"saddr vmap { ",
		VXLAN_PORT);
	for (size_t i = 0; i < cluster->node_count; i++)
		fprintf(out, "%s : jump node%zu, ", inet_ntoa(cluster->node[i].address.address), i);
	fprintf(out, "}\nudp dport %d accept\n}\n}\n", PROBE_PORT);
}
