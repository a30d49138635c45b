/* Commands from the host of a virtual machine. */
#ifndef SUPERVISOR_SERVICES_AGENT_FEATURE_H
#define SUPERVISOR_SERVICES_AGENT_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature agent_feature;

int agent_worker(int argc, char **argv);

#endif
