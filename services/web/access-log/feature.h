/* The sites' access logs: read on the web nodes, stored by the data nodes. */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_FEATURE_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature access_log_feature;

int cmd_access_log(int argc, char **argv);
int access_log_worker(int argc, char **argv);
int access_logs_worker(int argc, char **argv);
int access_log_store_worker(int argc, char **argv);

#endif
