/* Raises an alarm if the node's image is old or has security updates (docs/operate/upgrade.md). */
#ifndef SUPERVISOR_SERVICES_UPDATES_FEATURE_H
#define SUPERVISOR_SERVICES_UPDATES_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature updates_feature;

int updates_worker(int argc, char **argv);

#endif
