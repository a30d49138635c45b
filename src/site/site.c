#include "src/site/site.h"

#include <stdio.h>
#include <string.h>
#include <dirent.h>
#include <fcntl.h>

#include "src/base/bytes.h"
#include "src/base/each.h"
#include "src/syntax/host.h"
#include "src/syntax/values.h"

#define PORT_FIRST	   20000 /* below those that the kernel gives to outgoing connections */
#define PORTS		   10000
#define PORT_FIRST_BY_USER 10000 /* another range: while `ports` changes, no port has two sites */

/* FNV-1a, 32 bits. */
/* Ports and directories are derived from it: it must never change. */
static uint32_t host_hash(const char *name)
{
	return fnv32(name, strlen(name));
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

uint16_t site_port_of_user(uint32_t user)
{
	return (uint16_t)(PORT_FIRST_BY_USER + user % PORTS);
}

static const struct cluster_share *site_of(const struct cluster *cluster, uint16_t entry)
{
	return entry ? &cluster->share[entry / 2 - 1] : NULL;
}

/* The entry of that name, or the empty one where it belongs. */
static uint16_t *find_entry(const struct cluster *cluster, const char *name)
{
	for (uint32_t at = host_hash(name);; at++) {
		uint16_t *entry =
			&cluster->index->entry[at % (sizeof(struct site_index) / sizeof(*entry))];
		const struct cluster_share *site = site_of(cluster, *entry);
		if (!site || strcmp(*entry % 2 ? site->section : site->name, name) == 0)
			return entry;
	}
}

const struct cluster_share *site_index_add(const struct cluster *cluster,
					   const struct cluster_share *site, const char *name)
{
	uint16_t *entry = find_entry(cluster, name);
	const struct cluster_share *other = site_of(cluster, *entry);

	if (!other)
		*entry = (uint16_t)(2 * (site - cluster->share + 1) + (name == site->section));
	return other == site ? NULL : other;
}

const struct cluster_share *cluster_find_share(const struct cluster *cluster, const char *name)
{
	if (cluster->index) {
		const struct cluster_share *site = site_of(cluster, *find_entry(cluster, name));
		return site && strcmp(site->name, name) == 0 ? site : NULL;
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		if (strcmp(cluster->share[i].name, name) == 0)
			return &cluster->share[i];
	}
	return NULL;
}

bool site_can_rest(const struct cluster_share *site)
{
	return site->idle_stop_ms > 0;
}

bool site_has_own_user(const struct cluster *cluster, const struct cluster_share *site)
{
	size_t alike = 0;

	for (size_t i = 0; i < cluster->share_count; i++)
		alike += cluster->share[i].user == site->user;
	return alike == 1;
}

int sites_listed(const struct cluster *cluster, int at, const char *path, const char *ending,
		 ino_t inode[CLUSTER_SHARES_MAX])
{
	DIR *directory = directory_of(openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	memset(inode, 0, cluster->share_count * sizeof(*inode));
	if (!directory)
		return -1;
	for (const struct dirent *entry = NULL; (entry = readdir(directory));) {
		const size_t length = strlen(entry->d_name) - strlen(ending);
		char name[NAME_BYTES];
		if (length >= NAME_BYTES || strcmp(entry->d_name + length, ending) != 0)
			continue;
		memcpy(name, entry->d_name, length);
		name[length] = '\0';
		const struct cluster_share *site = cluster_find_share(cluster, name);
		if (site)
			inode[site - cluster->share] = entry->d_ino;
	}
	return closedir(directory);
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
