/* Finds damaged files while the sites are online, and removes the reflinks of earlier releases. */
#ifndef SUPERVISOR_SERVICES_SCRUB_FEATURE_H
#define SUPERVISOR_SERVICES_SCRUB_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature scrub_feature;

int scrub_worker(int argc, char **argv);
int cmd_scrub(int argc, char **argv);

#endif
