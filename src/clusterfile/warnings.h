/* For `supervisor check`: `check` of struct cluster_reader. */
#ifndef SUPERVISOR_CLUSTERFILE_WARNINGS_H
#define SUPERVISOR_CLUSTERFILE_WARNINGS_H

#include "src/config/cluster.h"

void check_cluster(const struct cluster *cluster, const char *directory,
		   struct config_report *report, struct config_report *warnings);

#endif
