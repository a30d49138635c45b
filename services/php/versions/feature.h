/* Which PHP version a site has, and which optional extensions. */
#ifndef SUPERVISOR_SERVICES_VERSIONS_FEATURE_H
#define SUPERVISOR_SERVICES_VERSIONS_FEATURE_H

#include "services/php/versions/version.h"
#include "src/feature/feature.h"
#include "src/site/site.h"

extern const struct feature versions_feature;

struct versions_site {
	const struct php_version *version; /* NULL: not given; see php_version_of() */
	struct words extensions;	   /* the optional ones that it loads */
};

static inline struct versions_site *versions_site(const struct cluster_share *site)
{
	return feature_settings(&versions_feature, KEYS_SITE, &site->settings);
}

const struct php_version *php_version_of(const struct cluster *cluster,
					 const struct cluster_share *site);
/* How many sites use it. */
size_t php_version_sites(const struct cluster *cluster, const struct php_version *version);

int php_versions_worker(int argc, char **argv);

#endif
