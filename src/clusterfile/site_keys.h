/* The keys of [site NAME] that belong to no feature. */
#ifndef SUPERVISOR_CLUSTERFILE_SITE_KEYS_H
#define SUPERVISOR_CLUSTERFILE_SITE_KEYS_H

#include "src/clusterfile/sections.h"

/* What a new share has that says nothing: `name` was checked, the rest is zero. */
void share_defaults(struct cluster_share *share);
/* At the end of the file: resolves the sites' references, and calls each feature's `resolve`. */
void shares_resolve(struct parser *parser);

#endif
