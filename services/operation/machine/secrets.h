/* The lines of node.conf besides the node's name and key. Failures are logged. */
#ifndef SUPERVISOR_SERVICES_MACHINE_SECRETS_H
#define SUPERVISOR_SERVICES_MACHINE_SECRETS_H

#include "src/config/cluster.h"

/* A node.conf with this node's key. NULL: the node could not be reached after a boot with it. */
const char *secrets_node_file(struct arena *arena, const struct cluster *cluster, const char *name,
			      const char *secrets, size_t bytes);
bool secrets_print(void);
/* By those on standard input. */
bool secrets_replace(void);

#endif
