/*
 * A TCP load balancer that names its clients by the PROXY protocol.
 *
 * It has ports of its own: 7080 for HTTP, 7443 for HTTPS and 7022 for SSH. So the usual ports serve
 * while the balancer is changed, and no client's first bytes are taken for a header meanwhile.
 */
#ifndef SUPERVISOR_SERVICES_BALANCER_FEATURE_H
#define SUPERVISOR_SERVICES_BALANCER_FEATURE_H

#include "src/site/site.h"

extern const struct feature balancer_feature;

struct balancer_settings {
	struct words from; /* IPv4 addresses, maybe with a prefix length */
};

static inline struct balancer_settings *balancer_settings(const struct cluster *cluster)
{
	return feature_settings(&balancer_feature, KEYS_TOP, cluster->settings);
}

/* Whether `network`, a word of `from`, has the address. False if it is no such word. */
bool balancer_has(const char *network, struct in_addr address);

#endif
