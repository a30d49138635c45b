#include "services/nfs/nfsd/gone.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/str.h"
#include "src/clusterfile/ports.h"
#include "src/kernel/kernel_file.h"
#include "src/kernel/knock.h"
#include "src/worker/worker.h"

#define INFO_BYTES 4096
#define KNOCK_MS   1500 /* the first try may get lost, the second comes after a second */

bool gone_read(const char *info, struct gone_client *client)
{
	const char *address = str_line_after(info, "address: \"");
	const char *silent = str_line_after(info, "seconds from last renew: ");
	char text[INET_ADDRSTRLEN];

	return address != NULL && silent != NULL && sscanf(address, "%15[0-9.]:", text) == 1 &&
	       inet_pton(AF_INET, text, &client->address) == 1 &&
	       sscanf(silent, "%9ld", &client->silent_s) == 1;
}

static bool read_client(const char *control, const char *name, struct gone_client *client)
{
	char info[INFO_BYTES];

	/* One that cannot be read has just gone by itself. */
	return small_file_readf(info, sizeof(info), "%s/clients/%s/info", control, name) > 0 &&
	       gone_read(info, client);
}

static const struct cluster_node *dead_node(const struct cluster *cluster, const bool *dead,
					    struct in_addr address)
{
	for (size_t i = 0; i < cluster->node_count; i++)
		if (dead[i] && cluster->node[i].address.address.s_addr == address.s_addr)
			return &cluster->node[i];
	return NULL;
}

/* Whether it is over: then the kernel has written down that it has nothing to claim back. */
static bool give_up(const char *control, const char *name, const struct cluster_node *node,
		    long silent_s)
{
	const long knock_s = KNOCK_MS / 1000; /* it is silent meanwhile, or answers */

	/* Any port would do: a kernel that lives refuses what nobody listens for. */
	if (silent_s + knock_s < GONE_SILENT_S ||
	    !knock_is_in_vain(node->address.address, NFS_PORT, KNOCK_MS) ||
	    kernel_file_writef("expire\n", "%s/clients/%s/ctl", control, name) < 0)
		return false;
	log_info("%s is dead, and was silent for %ld s: its locks are free", node->name, silent_s);
	return true;
}

int gone_look(const char *control, const struct cluster *cluster, const bool *dead)
{
	char path[256];
	struct gone_client client;
	bool left = false;

	if (memchr(dead, 1, cluster->node_count * sizeof(*dead)) == NULL)
		return -1;
	snprintf(path, sizeof(path), "%s/clients", control);
	DIR *directory = opendir(path);
	if (directory == NULL)
		log_warn("read %s", path);
	FOR_EACH_ENTRY (entry, directory) {
		if (!read_client(control, entry.name, &client))
			continue;
		const struct cluster_node *node = dead_node(cluster, dead, client.address);
		if (node != NULL && !give_up(control, entry.name, node, client.silent_s))
			left = true;
	}
	return left ? GONE_LOOK_MS : -1;
}
