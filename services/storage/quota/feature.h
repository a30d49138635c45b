/* Disk quotas of the sites. */
#ifndef SUPERVISOR_SERVICES_QUOTA_FEATURE_H
#define SUPERVISOR_SERVICES_QUOTA_FEATURE_H

#include "src/site/site.h"

extern const struct feature quota_feature;

struct quota_site {
	uint64_t bytes; /* that its user may fill; 0: no limit */
};

static inline struct quota_site *quota_site(const struct cluster_share *site)
{
	return feature_settings(&quota_feature, KEYS_SITE, &site->settings);
}

int quota_worker(int argc, char **argv);
int quota_recount_worker(int argc, char **argv);
int cmd_quota(int argc, char **argv);

#endif
