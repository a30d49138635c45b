#include "services/node/network/feature.h"

#include <arpa/inet.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/node/network/lockout.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

const struct network_node *network_node(const struct cluster *cluster,
					const struct cluster_node *node)
{
	static const struct network_node plain;
	const struct network_node *nodes = network_settings(cluster)->nodes;

	return nodes ? &nodes[node->id - 1] : &plain;
}

struct in_addr network_of(struct in_addr address, uint8_t length)
{
	return (struct in_addr){length ? address.s_addr & htonl(~0U << (32 - length)) : 0};
}

static bool is_inside(const struct cluster *cluster, struct in_addr address)
{
	const struct ipv4_prefix *first = &cluster->node[0].address;

	return network_of(address, first->length).s_addr ==
	       network_of(first->address, first->length).s_addr;
}

bool network_is_public(const struct cluster *cluster, const struct cluster_address *address)
{
	return network_settings(cluster)->wireguard &&
	       !is_inside(cluster, address->address.address);
}

bool network_admits_operator(const struct cluster *cluster, struct in_addr address)
{
	const struct words *from = &network_settings(cluster)->operator_from;
	char text[INET_ADDRSTRLEN];

	for (size_t i = 0; i < from->count; i++) {
		const char *word = from->word[i], *slash = strchr(word, '/');
		const uint8_t length = (uint8_t)(slash ? strtoul(slash + 1, NULL, 10) : 32);
		snprintf(text, sizeof(text), "%.*s", (int)strcspn(word, "/"), word);
		if (network_of((struct in_addr){inet_addr(text) ^ address.s_addr}, length).s_addr ==
		    0)
			return true;
	}
	return from->count == 0;
}

int network_find_link(struct netlink *netlink, const struct cluster *cluster,
		      const struct cluster_node *self, const struct cluster_address *address,
		      struct netlink_link *link)
{
	struct netlink_address own;

	if (address && network_is_public(cluster, address))
		return netlink_link_find(netlink, card_name(0), link);
	if (netlink_address_find(netlink, self->address.address, &own) < 0)
		return -1;
	return netlink_link_get(netlink, own.index, link);
}

void network_tunnel_secret(const uint8_t node_secret[KEY_BYTES], uint8_t secret[KEY_BYTES])
{
	/* Not a typo: a context has eight bytes. */
	crypto_kdf_derive_from_key(secret, KEY_BYTES, 1, "wiregard", node_secret);
}

/* Of the present section. NULL when reported. */
static struct network_node *parser_node(struct parser *parser, const struct place *place)
{
	struct network_settings *settings = network_settings(parser->cluster);

	if (!settings->nodes)
		settings->nodes =
			arena_alloc(parser->arena, CLUSTER_NODES_MAX * sizeof(*settings->nodes));
	if (settings->nodes)
		return &settings->nodes[parser->cluster->node_count - 1];
	place_wrong(place, "out of memory");
	return NULL;
}

static bool set_card(struct parser *parser, const struct place *place, const char *value)
{
	struct network_node *node = parser_node(parser, place);

	return node && cards_add_line(&node->cards, parser->arena, place, value);
}

static bool set_endpoint(struct parser *parser, const struct place *place, const char *value)
{
	return value_ipv4(place, value,
			  &parser->cluster->node[parser->cluster->node_count - 1].endpoint);
}

static bool set_tunnel_key(struct parser *parser, const struct place *place, const char *value)
{
	struct network_node *node = parser_node(parser, place);

	return node && value_key(place, value, node->tunnel_key);
}

static const struct key member_keys[] = {
	{"card", "`eth0`",
	 "an address or a route of a network card, such as `MAC ADDRESS/LENGTH via GATEWAY` or "
	 "`any dhcp`",
	 REPEATS, .set = set_card},
	{"endpoint", "none",
	 "IPv4 address at which other nodes and operators reach the node, with `network = "
	 "wireguard`",
	 .set = set_endpoint},
	{"tunnel-key", "none",
	 "public WireGuard key from `supervisor machine --json`, with `network = wireguard`",
	 .set = set_tunnel_key},
	{0},
};

#define AT(member) offsetof(struct network_settings, member)
static bool set_ssh_port(struct parser *parser, const struct place *place, const char *value)
{
	int64_t port;

	if (!value_number(place, value, 1, 65535, &port))
		return false;
	if (port == 80 || port == 443)
		return place_expected(place, value, "a port that is not the web server's");
	network_settings(parser->cluster)->ssh_port = (uint16_t)port;
	return true;
}

static const struct key top_keys[] = {
	{"network", "`plain`",
	 "`wireguard`: the nodes talk through an encrypted tunnel, and have a firewall", 0,
	 KIND_EITHER, .at = AT(wireguard), .words = "plain wireguard",
	 .parts = PART(CLUSTER_NODES)},
	{"tunnel-port", "`7948`", "UDP port of WireGuard, 1024 to 32767", 0, KIND_PORT,
	 .at = AT(port), .least = 1024, .most = 32767, .parts = PART(CLUSTER_NODES)},
	{"health-port", "none",
	 "TCP port at which each web node tells a load balancer whether it is ready, 1024 to 32767",
	 0, KIND_PORT, .at = AT(health_port), .least = 1024, .most = 32767},
	{"operator-from", "anywhere",
	 "addresses or networks that the firewall admits to `operator-port`", REPEATS,
	 .at = AT(operator_from), .each = value_network4},
	{"sites-may-reach", "none",
	 "private, link-local, metadata or cluster addresses that the firewall opens to all sites",
	 REPEATS, .at = AT(sites_may_reach), .each = value_network4, .none = "none"},
	{"private-networks", "`closed` with the tunnel",
	 "`open`: the firewall lets sites connect to private IPv4 addresses", 0, KIND_EITHER,
	 .at = AT(closes_private), .words = "open closed"},
	{"ssh-port", "`22`", "TCP port for SFTP and rsync at the web address", .set = set_ssh_port},
	{0},
};

static const struct network_settings defaults = {
	.port = 7948, .ssh_port = 22, .closes_private = true};

/* NULL: nothing. */
static const char *node_problem(const struct cluster *cluster, size_t index)
{
	const struct cluster_node *node = &cluster->node[index];
	const struct network_node *own = network_node(cluster, node);
	const bool has_key = !sodium_is_zero(own->tunnel_key, KEY_BYTES);

	if (cluster_is_host(node) && (!node->endpoint.s_addr || own->cards.count || has_key))
		return "an endpoint, and no card or tunnel-key: a host stays outside the tunnel";
	if (!cluster_is_host(node) && (!node->endpoint.s_addr || !own->cards.count || !has_key))
		return "the keys card, endpoint and tunnel-key";
	if (!is_inside(cluster, node->address.address) ||
	    node->address.length != cluster->node[0].address.length)
		return "an address in the network of the first node";
	if (is_inside(cluster, node->endpoint))
		return "an endpoint outside the network of the nodes' addresses";
	for (size_t i = 0; i < index; i++) {
		const struct network_node *other = network_node(cluster, &cluster->node[i]);
		if (cluster->node[i].endpoint.s_addr == node->endpoint.s_addr ||
		    (has_key && memcmp(other->tunnel_key, own->tunnel_key, KEY_BYTES) == 0))
			return "an endpoint and a tunnel-key that no other node has";
	}
	return NULL;
}

static void expect(struct parser *parser, int line, const char *what)
{
	if (what)
		config_report_add(parser->report, parser->file, line,
				  "found network = wireguard, expected %s", what);
}

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct network_settings *settings = network_settings(cluster);

	if (!settings->wireguard) {
		for (size_t i = 0; i < cluster->node_count; i++)
			if (cluster->node[i].endpoint.s_addr ||
			    cards_have_ipv6(&network_node(cluster, &cluster->node[i])->cards))
				config_report_add(parser->report, parser->file,
						  parser->entry_line[SECTION_NODE][i],
						  "found an endpoint or a card with IPv6, expected "
						  "network = wireguard too");
		if (settings->operator_from.count || settings->sites_may_reach.count ||
		    (settings->closes_private &&
		     key_line(section_keys(SECTION_TOP), parser->key_line[SECTION_TOP],
			      "private-networks")))
			config_report_add(
				parser->report, parser->file, 0,
				"found operator-from, sites-may-reach or private-networks, "
				"expected network = wireguard too: a plain network has no "
				"firewall");
		return;
	}
	if (cluster->gateway.s_addr)
		expect(parser, 0, "no gateway at the top: each card names its own");
	if (settings->port == cluster->gossip_port || settings->port == cluster->gossip_port + 1)
		expect(parser, 0, "a tunnel-port other than gossip-port and the port after it");
	for (size_t i = 0; i < cluster->node_count; i++)
		expect(parser, parser->entry_line[SECTION_NODE][i], node_problem(cluster, i));
	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *address = &cluster->address[i];
		const int line = parser->entry_line[SECTION_ADDRESS][i];
		if (network_is_public(cluster, address) && strcmp(address->role, "web") != 0)
			expect(parser, line,
			       "an address in the nodes' network: only a web address may be "
			       "public");
		if (address->address6.length)
			expect(parser, line,
			       "no address6: each web node has its IPv6 address in a `card` line");
	}
}

static bool has_role(const struct expansion *e, const char *role)
{
	return strcmp(e->self->role, role) == 0;
}

/* The service `network` compiles without a cluster file too. */
static bool read_interface(struct expansion *e)
{
	if (!e->self)
		return variable_add(e, "eth0");
	const struct cards *cards = &network_node(e->cluster, e->self)->cards;

	if (network_settings(e->cluster)->wireguard)
		return variable_add(e, CLUSTER_LINK);
	for (size_t i = 0; i < cards->line_count; i++)
		if (memcmp(cards->line[i].prefix.bytes, &e->self->address.address,
			   sizeof(struct in_addr)) == 0)
			return variable_add(e, card_name(cards->line[i].number));
	return variable_add(e, cards->count ? card_name(0) : "eth0");
}

/* An endpoint may be behind NAT. */
static bool read_gossip_address(struct expansion *e)
{
	return variable_add(
		e, e->self->endpoint.s_addr
			   ? "0.0.0.0"
			   : arena_printf(e->arena, "%s", inet_ntoa(e->self->address.address)));
}

static bool read_services(struct expansion *e)
{
	if (!e->self)
		return true;
	const struct cards *cards = &network_node(e->cluster, e->self)->cards;
	bool good = !cards->count || variable_add(e, "cards");

	for (size_t i = 0; good && i < cards->line_count; i++)
		good = cards->line[i].kind != CARD_DHCP ||
		       variable_printf(e, "dhcp@%s", card_name(cards->line[i].number));
	return good && (!network_settings(e->cluster)->wireguard || variable_add(e, "tunnel"));
}

bool network_read_listen6(struct expansion *e)
{
	char text[INET6_ADDRSTRLEN];
	bool good = true;

	if (e->self && cards_have_ipv6(&network_node(e->cluster, e->self)->cards))
		return variable_add(e, "::");
	for (size_t i = 0; good && i < e->cluster->address_count; i++) {
		const struct cluster_address *address = &e->cluster->address[i];
		if (strcmp(address->role, "web") == 0 && address->address6.length > 0)
			good = variable_add(e, inet_ntop(AF_INET6, &address->address6.address, text,
							 sizeof(text)));
	}
	return good;
}

static bool read_health(struct expansion *e)
{
	const uint16_t port = network_settings(e->cluster)->health_port;

	return !port || variable_add_number(e, port);
}

static bool add_endpoints(struct expansion *e, bool of_hosts)
{
	for (size_t i = 0; i < e->cluster->node_count; i++) {
		const struct in_addr endpoint = e->cluster->node[i].endpoint;
		if (endpoint.s_addr && cluster_is_host(&e->cluster->node[i]) == of_hosts &&
		    !variable_printf(e, "%s", inet_ntoa(endpoint)))
			return false;
	}
	return true;
}

static bool read_endpoints(struct expansion *e)
{
	return add_endpoints(e, false);
}

static bool read_hosts(struct expansion *e)
{
	return add_endpoints(e, true);
}

/* Where a site's own name may lead. */
static bool read_web_addresses(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->address_count; i++) {
		const struct cluster_address *one = &e->cluster->address[i];
		if (network_is_public(e->cluster, one))
			good = variable_printf(e, "%s", inet_ntoa(one->address.address));
	}
	return good && read_endpoints(e);
}

static bool read_network(struct expansion *e)
{
	const struct ipv4_prefix *own = &e->self->address;

	return variable_printf(e, "%s/%u", inet_ntoa(network_of(own->address, own->length)),
			       own->length);
}

static bool read_public_ports(struct expansion *e)
{
	return !has_role(e, "web") ||
	       (variable_add(e, "80") && variable_add(e, "443") &&
		variable_add_number(e, network_settings(e->cluster)->ssh_port) && read_health(e));
}

static bool read_operator_from(struct expansion *e)
{
	const struct words *from = &network_settings(e->cluster)->operator_from;

	for (size_t i = 0; i < from->count; i++)
		if (!variable_add(e, from->word[i]))
			return false;
	return from->count || variable_add(e, "0.0.0.0/0");
}

static bool read_site_users(struct expansion *e)
{
	return !has_role(e, "php") ||
	       variable_printf(e, "%d, %d-%d", SHARE_USER_DEFAULT, SITE_USER_MIN, SITE_USER_MAX);
}

static const struct variable variables[] = {
	{"interface", OF_ANYBODY, FORM_VALUE, .read = read_interface},
	{"gossip-address", OF_NODE, FORM_VALUE, .read = read_gossip_address},
	{"network-services", OF_ANYBODY, FORM_LIST, .read = read_services},
	{"listen6", OF_CLUSTER, FORM_LIST, .read = network_read_listen6},
	{"health-port", OF_CLUSTER, FORM_LIST, .read = read_health},
	{"tunnel", OF_CLUSTER, FORM_MAYBE, .at = AT(wireguard), .text = "tunnel"},
	{"tunnel-port", OF_CLUSTER, FORM_PORT, .at = AT(port)},
	{"firewall", OF_CLUSTER, FORM_MAYBE, .at = AT(wireguard), .text = "firewall"},
	{"firewall.endpoints", OF_CLUSTER, FORM_LIST, .read = read_endpoints},
	{"firewall.hosts", OF_CLUSTER, FORM_LIST, .read = read_hosts},
	{"firewall.network", OF_NODE, FORM_VALUE, .read = read_network},
	{"firewall.public-ports", OF_NODE, FORM_LIST, .read = read_public_ports},
	{"firewall.operator-from", OF_CLUSTER, FORM_LIST, .read = read_operator_from},
	{"firewall.site-users", OF_NODE, FORM_LIST, .read = read_site_users},
	{"firewall.web-addresses", OF_CLUSTER, FORM_LIST, .read = read_web_addresses},
	{"firewall.private", OF_CLUSTER, FORM_MAYBE, .at = AT(closes_private),
	 .text = "10.0.0.0/8, 100.64.0.0/10, 172.16.0.0/12, 192.168.0.0/16"},
	{"firewall.sites-may-reach", OF_CLUSTER, FORM_WORDS, .at = AT(sites_may_reach)},
	{0},
};

static const struct worker workers[] = {
	{"cards", cards_worker},
	{"health", health_worker},
	{"tunnel", tunnel_worker},
	{0},
};

const struct feature network_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct network_settings), &defaults},
	.keys[KEYS_MEMBER] = {member_keys, 0, NULL},
	.resolve = resolve,
	.refuse_change = network_lockout,
	.variables = variables,
	.workers = workers,
};
