/* What of the configuration the gossip process is shown, and what of it cannot change. */
#ifndef SUPERVISOR_INIT_CLUSTER_SETUP_H
#define SUPERVISOR_INIT_CLUSTER_SETUP_H

#include "src/cluster/state.h"
#include "src/config/config.h"

/*
 * What must be the same for all voters, and of all that they have said in their lives, and so
 * cannot change under a running cluster: the voters, the data nodes, the knob of all times. NULL:
 * it is the same; else which one.
 */
const char *cluster_setup_differs(const struct cluster *before, const struct cluster *now);
/* The two nodes of role data, if there are two. */
bool cluster_is_of_pair(const struct cluster *cluster, const struct cluster_node *node);
/* All but its number, the boot id and the secret key. `open_ms`: the time that the watchdog has
 * been opened with, 0: it has not. */
void cluster_setup_make(struct cluster_setup *setup, const struct config *config, uint32_t open_ms);

#endif
