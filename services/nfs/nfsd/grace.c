#include "services/nfs/nfsd/grace.h"

#include <stdio.h>
#include <string.h>

#include "src/base/each.h"
#include "src/clusterfile/ports.h"

#define TCP_STATE_ESTABLISHED 1 /* include/net/tcp_states.h */

const struct cluster_node *grace_node(const struct grace *grace, const uint8_t *name, size_t length)
{
	size_t begin = length;

	while (begin > 0 && name[begin - 1] != ' ' && name[begin - 1] != '/')
		begin--;
	for (size_t i = 0; i < grace->cluster->node_count; i++) {
		const struct cluster_node *node = &grace->cluster->node[i];
		if (strlen(node->name) == length - begin &&
		    memcmp(node->name, name + begin, length - begin) == 0)
			return node;
	}
	return NULL;
}

enum grace_verdict grace_judge(const struct grace *grace, const struct records *records,
			       uint64_t now_ms, bool (*connected)(const struct cluster_node *node))
{
	const uint8_t *name;
	size_t length;
	bool gone = false;

	for (int slot = 0; (name = records_next(records, &slot, &length)) != NULL;) {
		if (records_is_present(records, name, length))
			continue;
		const struct cluster_node *node = grace_node(grace, name, length);
		if (node == NULL || !grace->dead[node - grace->cluster->node])
			return GRACE_WAIT;
		gone = true;
	}
	if (!gone)
		return GRACE_WAIT; /* the kernel ends it by itself */
	if (now_ms < grace->start_ms + GRACE_LEAST_MS)
		return GRACE_LOOK;
	for (int slot = 0; (name = records_next(records, &slot, &length)) != NULL;)
		if (!records_is_present(records, name, length) &&
		    connected(grace_node(grace, name, length)))
			return GRACE_LOOK;
	return GRACE_END;
}

bool grace_connected(const struct cluster_node *node)
{
	FILE *table = fopen("/proc/self/net/tcp", "re");
	unsigned port, remote, state;

	/* Addresses as the machine stores them. */
	FOR_EACH_LINE (line, table)
		if (sscanf(line.text, " %*u: %*8X:%4X %8X:%*4X %2X", &port, &remote, &state) == 3 &&
		    port == NFS_PORT && remote == node->address.address.s_addr &&
		    state == TCP_STATE_ESTABLISHED)
			return true;
	return table == NULL;
}
