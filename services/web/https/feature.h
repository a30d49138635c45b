/* Hands the sites' certificates to the web server. */
#ifndef SUPERVISOR_SERVICES_HTTPS_FEATURE_H
#define SUPERVISOR_SERVICES_HTTPS_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature https_feature;

int https_worker(int argc, char **argv);

#endif
