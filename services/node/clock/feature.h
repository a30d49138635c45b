/* The nodes' clocks, kept by chrony. */
#ifndef SUPERVISOR_SERVICES_CLOCK_FEATURE_H
#define SUPERVISOR_SERVICES_CLOCK_FEATURE_H

#include "src/site/site.h"

extern const struct feature clock_feature;

struct clock_settings {
	struct words timeservers; /* host names or IPv4 addresses */
};

static inline struct clock_settings *clock_settings(const struct cluster *cluster)
{
	return feature_settings(&clock_feature, KEYS_TOP, cluster->settings);
}

#endif
