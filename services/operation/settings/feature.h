/* Distributes the configuration to all nodes: `supervisor apply`. */
#ifndef SUPERVISOR_SERVICES_SETTINGS_FEATURE_H
#define SUPERVISOR_SERVICES_SETTINGS_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature settings_feature;

int settings_worker(int argc, char **argv);
int cmd_apply(int argc, char **argv);

#endif
