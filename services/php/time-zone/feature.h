/* The key `time-zone`. The site's PHP, tasks and databases each apply it. */
#ifndef SUPERVISOR_SERVICES_TIME_ZONE_FEATURE_H
#define SUPERVISOR_SERVICES_TIME_ZONE_FEATURE_H

#include "src/site/site.h"

extern const struct feature time_zone_feature;

/* A name of the tz database, with no character that needs quoting. NULL: none is set, so UTC. */
const char *site_time_zone(const struct cluster_share *site);

#endif
