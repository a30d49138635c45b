#include "services/node/network/lockout.h"

#include <stdio.h>
#include <string.h>

#include "services/node/network/feature.h"

/* The name of the first key that differs; NULL: none. */
static const char *changed_key(const struct network_node *a, const struct network_node *b)
{
	if (!cards_equal(&a->cards, &b->cards))
		return "card";
	return memcmp(a->tunnel_key, b->tunnel_key, KEY_BYTES) != 0 ? "tunnel-key" : NULL;
}

const char *network_lockout(const struct cluster *old, const struct cluster *new, bool force)
{
	static char why[NAME_BYTES + 160];

	if (!old)
		return NULL;
	if (network_settings(old)->wireguard != network_settings(new)->wireguard ||
	    network_settings(old)->port != network_settings(new)->port)
		return "`network` and `tunnel-port` cannot change while the cluster runs";
	for (size_t i = 0; !force && i < old->node_count; i++) {
		const struct cluster_node *a = &old->node[i], *b = cluster_find_node(new, a->name);
		if (!b || !cluster_has_key(b, a->key[0])) /* removed, or replaced */
			continue;
		const char *key = a->endpoint.s_addr != b->endpoint.s_addr
					  ? "endpoint"
					  : changed_key(network_node(old, a), network_node(new, b));
		if (!key)
			continue;
		snprintf(why, sizeof(why),
			 "found another `%s` for %s. If it is wrong, the node cannot be reached "
			 "again; --force applies it",
			 key, a->name);
		return why;
	}
	return NULL;
}
