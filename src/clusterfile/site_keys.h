/* [share NAME] of cluster.conf. */
#ifndef SUPERVISOR_CLUSTERFILE_SITE_KEYS_H
#define SUPERVISOR_CLUSTERFILE_SITE_KEYS_H

#include "src/clusterfile/sections.h"

/* What a new share has that says nothing: `name` was checked, the rest is zero. */
void share_defaults(struct cluster_share *share);
/* What to use instead of the key `header` for one of that name; NULL: nothing. */
const char *share_header_instead(const char *name, size_t length);
/* At the end of the file: finds what the shares name, reports what they may not have in common. */
void shares_resolve(struct parser *parser);

#endif
