#include "src/site/site.h"

#include <stdio.h>
#include <string.h>

#include "src/syntax/host.h"
#include "src/syntax/values.h"

#define PORT_FIRST 20000 /* below those that the kernel gives to outgoing connections */
#define PORTS	   10000

/* FNV-1a, 32 bits. */
/* Ports and directories are derived from it: it must never change. */
static uint32_t host_hash(const char *name)
{
	uint32_t hash = 2166136261u;

	for (; *name; name++)
		hash = (hash ^ (uint8_t)*name) * 16777619u;
	return hash;
}

bool site_name(const char *text, char name[NAME_BYTES])
{
	char host[HOST_BYTES];

	/* Such a name is never changed: a directory may have it. */
	if (!is_name(text)) {
		if (!host_normalize(text, host))
			return false;
		text = host;
	}
	memset(name, 0, NAME_BYTES);
	if (strlen(text) < NAME_BYTES)
		memcpy(name, text, strlen(text) + 1);
	else
		snprintf(name, NAME_BYTES, "%.22s-%08x", text, host_hash(text));
	return true;
}

uint16_t cluster_share_port(const char *name)
{
	return (uint16_t)(PORT_FIRST + host_hash(name) % PORTS);
}

const struct cluster_share *cluster_find_share(const struct cluster *cluster, const char *name)
{
	for (size_t i = 0; i < cluster->share_count; i++) {
		if (strcmp(cluster->share[i].name, name) == 0)
			return &cluster->share[i];
	}
	return NULL;
}

bool cluster_any_site(const struct cluster *cluster,
		      bool (*matches)(const struct cluster_share *site))
{
	for (size_t i = 0; i < cluster->share_count; i++)
		if (matches(&cluster->share[i]))
			return true;
	return false;
}

const struct cluster_address *cluster_share_address(const struct cluster *cluster,
						    const struct cluster_share *share,
						    const struct cluster_node *node)
{
	const struct cluster_address *choice[CLUSTER_ADDRESSES_MAX];
	size_t count = 0, first = 0, turn = 0;

	if (!node)
		return share->address;
	for (size_t i = 0; i < cluster->address_count; i++) {
		if (!cluster_share_is_at(share, &cluster->address[i]))
			continue;
		if (&cluster->address[i] == share->address)
			first = count;
		choice[count++] = &cluster->address[i];
	}
	for (size_t i = 0; i < cluster->node_count && &cluster->node[i] != node; i++)
		turn += strcmp(cluster->node[i].role, node->role) == 0;
	return count > 0 ? choice[(first + turn) % count] : share->address;
}

bool cluster_share_is_at(const struct cluster_share *share, const struct cluster_address *address)
{
	return share->address == address ||
	       (share->nearest && strcmp(address->role, "data") == 0 && !address->database);
}
