/* What every node runs: the network, kernel modules, the log, the gossip, a check of its memory. */
#ifndef SUPERVISOR_SERVICES_NODE_FEATURE_H
#define SUPERVISOR_SERVICES_NODE_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature node_feature;

int memory_worker(int argc, char **argv);
int module_worker(int argc, char **argv);
int network_worker(int argc, char **argv);

#endif
