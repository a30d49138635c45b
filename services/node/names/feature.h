/* Host names: the name servers of the nodes, and the sites' own names. */
#ifndef SUPERVISOR_SERVICES_NAMES_FEATURE_H
#define SUPERVISOR_SERVICES_NAMES_FEATURE_H

#include "src/site/site.h"

extern const struct feature names_feature;

#define NAMESERVERS_MAX 3 /* the C library asks no more */

struct names_settings {
	struct words nameservers; /* IPv4 addresses */
};

static inline struct names_settings *names_settings(const struct cluster *cluster)
{
	return feature_settings(&names_feature, KEYS_TOP, cluster->settings);
}

int nameserver_worker(int argc, char **argv);

#endif
