/* The sites' access logs: read on the web nodes, stored in each site's directory. */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_FEATURE_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature access_log_feature;

int access_log_worker(int argc, char **argv);
int access_logs_worker(int argc, char **argv);
int access_log_store_worker(int argc, char **argv);

#endif
