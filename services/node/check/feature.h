/* The built-in health checks of service files: TCP, HTTP and FastCGI. */
#ifndef SUPERVISOR_SERVICES_CHECK_FEATURE_H
#define SUPERVISOR_SERVICES_CHECK_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature check_feature;

int check_worker(int argc, char **argv);

#endif
