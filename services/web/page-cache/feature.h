/* nginx stores and serves the pages. This feature decides which, and purges:
 * docs/sites/cache.md. */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_FEATURE_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_FEATURE_H

#include "src/site/site.h"

#define PURGE_PORT 497

extern const struct feature page_cache_feature;

struct cache_site {
	uint32_t life_ms; /* 0: no cache */
	uint64_t bytes;	  /* 0: as suits the machine */
};

static inline struct cache_site *cache_site(const struct cluster_share *site)
{
	return feature_settings(&page_cache_feature, KEYS_SITE, &site->settings);
}

bool cache_is_on(const struct cluster_share *site);
/* The site's share of this machine's memory. */
uint64_t cache_bytes(const struct cluster *cluster, const struct cluster_share *site);

int page_cache_worker(int argc, char **argv);
int page_warm_worker(int argc, char **argv);
int cmd_cache(int argc, char **argv);

#endif
