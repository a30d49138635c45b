#include "services/php/wake/feature.h"

#include "src/clusterfile/variables.h"

static bool read_service(struct expansion *e)
{
	return !cluster_any_site(e->cluster, site_can_rest) || variable_add(e, e->name);
}

static bool read_prefetch(struct expansion *e)
{
	return !site_can_rest(e->site) || variable_add(e, "prefetch");
}

static const struct variable variables[] = {
	{"share.prefetch", OF_SITE, FORM_LIST, .read = read_prefetch},
	{"wake", OF_CLUSTER, FORM_LIST, .read = read_service},
	{0},
};

static const struct worker workers[] = {
	{"wake", wake_worker},
	{"swap", swap_worker},
	{"prefetch", prefetch_worker},
	{0},
};

const struct feature wake_feature = {.variables = variables, .workers = workers};
