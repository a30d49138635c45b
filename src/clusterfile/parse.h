/*
 * Parses the cluster file (cluster.conf, the same on all nodes) and the node file (node.conf: this
 * node's name and secrets). docs/reference/cluster-file.md has the keys. Unknown or repeated keys,
 * sections and names are refused.
 */
#ifndef SUPERVISOR_CLUSTERFILE_PARSE_H
#define SUPERVISOR_CLUSTERFILE_PARSE_H

#include "src/base/arena.h"
#include "src/site/site.h"
#include "src/syntax/report.h"

struct node_identity {
	char name[NAME_BYTES];
	uint8_t secret_key[KEY_BYTES];
	struct key_values secrets; /* of the features */
};

/*
 * `text` has `size` bytes and needs no NUL. Messages call it `file`. Strings are copied into the
 * arena. NULL or false: something was reported.
 */
struct cluster *cluster_parse(struct arena *arena, const char *file, const char *text, size_t size,
			      struct config_report *report);
bool node_identity_parse(struct node_identity *identity, const char *file, const char *text,
			 size_t size, struct config_report *report);

#endif
