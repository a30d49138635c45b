/* Which php nodes a web node sends requests to. */
#ifndef SUPERVISOR_SERVICES_BACKENDS_FEATURE_H
#define SUPERVISOR_SERVICES_BACKENDS_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature backends_feature;

int backends_worker(int argc, char **argv);
int pause_worker(int argc, char **argv);

#endif
