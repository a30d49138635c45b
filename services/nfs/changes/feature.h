/* Tells php nodes which files have changed, so that they can cache the others. */
#ifndef SUPERVISOR_SERVICES_CHANGES_FEATURE_H
#define SUPERVISOR_SERVICES_CHANGES_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature changes_feature;

int changes_worker(int argc, char **argv);

#endif
