/* The keys `block`, `block-agent` and `block-query`. sites.conf.in has the rules that they make. */
#ifndef SUPERVISOR_SERVICES_NGINX_BLOCKS_H
#define SUPERVISOR_SERVICES_NGINX_BLOCKS_H

#include "src/clusterfile/variables.h"
#include "src/syntax/keys.h"

/* Of one site, or of all. */
struct blocks {
	struct words networks;
	struct words agents, queries; /* regular expressions that need no further quoting */
};

extern const struct key block_top_keys[], block_site_keys[];

bool site_has_blocks(const struct cluster_share *site);
bool cluster_has_blocks(const struct cluster *cluster);

#endif
