#include "services/web/page-cache/feature.h"

#include <sys/param.h>
#include <sys/sysinfo.h>

#include "services/web/lighttpd/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"

#define MEMORY_DIVISOR 6 /* /run has a quarter of the memory, also for the logs */
#define SITE_BYTES_MAX (UINT64_C(256) << 20)

/* What the sites ask for together. */
struct cache_demand {
	uint64_t given_bytes, others;
};

static struct cache_demand *demand_of(const struct cluster *cluster)
{
	return feature_settings(&page_cache_feature, KEYS_TOP, cluster->settings);
}

bool cache_is_on(const struct cluster_share *site)
{
	return cache_site(site)->life_ms > 0 && !site->suspended;
}

uint64_t cache_bytes(const struct cluster *cluster, const struct cluster_share *site)
{
	static struct sysinfo machine;
	const struct cache_demand *demand = demand_of(cluster);

	if (!machine.totalram)
		sysinfo(&machine);
	const uint64_t all = (uint64_t)machine.totalram * machine.mem_unit / MEMORY_DIVISOR;
	const uint64_t for_given = MIN(demand->given_bytes, demand->others ? all / 4 * 3 : all);
	if (cache_site(site)->bytes)
		return (uint64_t)((double)cache_site(site)->bytes * (double)for_given /
				  (double)demand->given_bytes);
	return MIN((all - for_given) / MAX(demand->others, 1), SITE_BYTES_MAX);
}

#define AT(member) offsetof(struct cache_site, member)
static const struct key keys[] = {
	{"page-cache", "`none`", "time for which the web nodes keep public pages, 1s to 6h", 0,
	 KIND_TIME, .at = AT(life_ms), .least = 1000, .most = 21600000, .step = 1000,
	 .none = "none"},
	{"page-cache-size", "automatic",
	 "memory for the site's cached pages on each web node, 1M to 4G", 0, KIND_SIZE,
	 .at = AT(bytes), .least = 1LL << 20, .most = 4LL << 30},
	{0},
};
#undef AT

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (const struct cluster_share *site = cluster->share;
	     site < cluster->share + cluster->share_count; site++) {
		if (!cache_site(site)->life_ms)
			continue;
		web_site(site)->cached = true;
		demand_of(cluster)->given_bytes += cache_site(site)->bytes;
		demand_of(cluster)->others += !cache_site(site)->bytes;
	}
}

static bool read_sites(struct expansion *e)
{
	return variable_add_all_sites(e, cache_is_on);
}

/* nginx evicts every ten seconds. The rest of the share is for the pages that come meanwhile. */
static bool read_bytes(struct expansion *e)
{
	return variable_add_number(e, cache_bytes(e->cluster, e->site) / 4 * 3);
}

static const struct variable variables[] = {
	{"sites.cached", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"share.cache-bytes", OF_SITE, FORM_VALUE, .read = read_bytes},
	{0},
};

static const struct verb verbs[] = {
	{"cache", cmd_cache, "purge SITE", "empty a site's page cache on all web nodes",
	 .role = VERB_OPERATE, .node = "data"},
	{0},
};

static const struct worker workers[] = {
	{"page-cache", page_cache_worker},
	{"page-warm", page_warm_worker},
	{0},
};

const struct feature page_cache_feature = {
	.keys[KEYS_TOP] = {NULL, sizeof(struct cache_demand)},
	.keys[KEYS_SITE] = {keys, sizeof(struct cache_site)},
	.resolve = resolve,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
