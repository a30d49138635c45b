/* Questions about a cluster that was read: docs in cluster.h. */
#include <string.h>

#include "src/config/cluster.h"

bool cluster_has_key(const struct cluster_node *entry, const uint8_t key[KEY_BYTES])
{
	for (size_t i = 0; i < entry->key_count; i++)
		if (memcmp(entry->key[i], key, KEY_BYTES) == 0)
			return true;
	return false;
}

bool cluster_is_host(const struct cluster_node *node)
{
	return strcmp(node->role, "host") == 0;
}

bool cluster_has_role(const struct cluster *cluster, const char *role)
{
	for (size_t i = 0; i < cluster->node_count; i++)
		if (strcmp(cluster->node[i].role, role) == 0)
			return true;
	return false;
}

const struct cluster_node *cluster_find_node(const struct cluster *cluster, const char *name)
{
	for (size_t i = 0; i < cluster->node_count; i++) {
		if (strcmp(cluster->node[i].name, name) == 0)
			return &cluster->node[i];
	}
	return NULL;
}

const struct cluster_address *cluster_find_address(const struct cluster *cluster, const char *name)
{
	for (size_t i = 0; i < cluster->address_count; i++) {
		if (strcmp(cluster->address[i].name, name) == 0)
			return &cluster->address[i];
	}
	return NULL;
}

const struct cluster_address *cluster_database(const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->address_count; i++)
		if (cluster->address[i].database)
			return &cluster->address[i];
	return NULL;
}

const struct cluster_node *cluster_peer(const struct cluster *cluster,
					const struct cluster_node *self)
{
	const struct cluster_node *peer = NULL;
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *other = &cluster->node[i];
		if (other == self || strcmp(other->role, self->role) != 0)
			continue;
		if (peer)
			return NULL;
		peer = other;
	}
	return peer;
}
