/* Sites with `idle-stop` have services on a php node only while they are used:
 * docs/sites/resting.md. */
#ifndef SUPERVISOR_SERVICES_WAKE_FEATURE_H
#define SUPERVISOR_SERVICES_WAKE_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature wake_feature;

int wake_worker(int argc, char **argv);
int swap_worker(int argc, char **argv);
int prefetch_worker(int argc, char **argv);

#endif
