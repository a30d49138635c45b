/* The keys of [site NAME] that belong to no feature. */
#ifndef SUPERVISOR_CLUSTERFILE_SITE_KEYS_H
#define SUPERVISOR_CLUSTERFILE_SITE_KEYS_H

#include "src/clusterfile/sections.h"

/* What a new share has that says nothing: `name` was checked, the rest is zero. */
void share_defaults(const struct cluster *cluster, struct cluster_share *share);
/* At the end of the file: resolves the sites' references, and calls each feature's `resolve`. */
void shares_resolve(struct parser *parser);
/* Reports each site with that key that shares its user. */
void shares_need_own_user(struct parser *parser, const char *key,
			  bool (*has_key)(const struct cluster_share *site));

#endif
