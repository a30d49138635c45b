/* What a site may use of a php node: memory, CPU, processes, files and sockets. */
#ifndef SUPERVISOR_SERVICES_LIMITS_FEATURE_H
#define SUPERVISOR_SERVICES_LIMITS_FEATURE_H

#include "src/feature/feature.h"
#include "src/site/site.h"

extern const struct feature limits_feature;

struct limits_site {
	uint64_t total_memory_bytes; /* of all its processes on a node; 0: as suits the machine */
	uint32_t cpu_percent;	     /* of one processor on each node; 0: no limit */
	uint32_t processes;	     /* of its pages on a node, and as many of its tasks */
	uint32_t open_files;	     /* on each node; 0: as suits the machine */
	uint32_t sockets;	     /* on each node */
};

static inline struct limits_site *limits_site(const struct cluster_share *site)
{
	return feature_settings(&limits_feature, KEYS_SITE, &site->settings);
}

int old_logs_worker(int argc, char **argv);
int oom_order_worker(int argc, char **argv);
int site_limits_worker(int argc, char **argv);

#endif
