#include "services/nfs/share/feature.h"
#include "src/clusterfile/variables.h"

static bool read_roots(struct expansion *e)
{
	bool listed[CLUSTER_ADDRESSES_MAX] = {false}, good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++) {
		const struct cluster_share *site = &e->cluster->share[i];
		if (!site_can_rest(site) || listed[site->address - e->cluster->address])
			continue;
		listed[site->address - e->cluster->address] = true;
		good = variable_add(e, site->address->name);
	}
	return good;
}

static bool may_be_replaced(const struct cluster_share *site)
{
	return site_can_rest(site) &&
	       (site->suspended == SITE_RESTORING || site->suspended == SITE_SUSPENDED);
}

static bool read_restored(struct expansion *e)
{
	return variable_add_all_sites(e, may_be_replaced);
}

static const struct variable variables[] = {
	{"share-roots", OF_CLUSTER, FORM_LIST, .read = read_roots},
	{"sites.restoring", OF_CLUSTER, FORM_LIST, .read = read_restored},
	{0},
};

static const struct worker workers[] = {
	{"cachefiles", cachefiles_worker},
	{"share", share_worker},
	{"share-root", share_root_worker},
	{"share-forget", share_forget_worker},
	{0},
};

const struct feature share_feature = {
	.variables = variables,
	.workers = workers,
};
