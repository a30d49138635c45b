/* A site's processes on a php node: the verb `ps`, and the alarm `runaway`. */
#ifndef SUPERVISOR_SERVICES_PROCESSES_FEATURE_H
#define SUPERVISOR_SERVICES_PROCESSES_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature processes_feature;

int cmd_ps(int argc, char **argv);
int runaways_worker(int argc, char **argv);

#endif
