/* Runs virtual machines on a host. */
#ifndef SUPERVISOR_SERVICES_VM_FEATURE_H
#define SUPERVISOR_SERVICES_VM_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature vm_feature;

int vm_worker(int argc, char **argv);

#endif
