/* Runs virtual machines on a host, and knows which node is on which host. */
#ifndef SUPERVISOR_SERVICES_VM_FEATURE_H
#define SUPERVISOR_SERVICES_VM_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature vm_feature;

/* NULL: the cluster file does not say. */
const char *vm_host(const struct cluster *cluster, const struct cluster_node *node);

int vm_worker(int argc, char **argv);

#endif
