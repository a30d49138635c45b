#include "services/storage/quota/feature.h"

#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/site_keys.h"

#define AT(member) offsetof(struct quota_site, member)
static const struct key keys[] = {
	{"quota", "none",
	 "size limit of all files of the site, such as `5G`; the site needs its own `user`", 0,
	 KIND_SIZE, .at = AT(bytes), .least = 1ll << 20, .most = 1ll << 50},
	{0},
};
#undef AT

static bool has_quota(const struct cluster_share *site)
{
	return quota_site(site)->bytes > 0;
}

/* The filesystem counts by who owns a file. */
static void check_quotas(struct parser *parser)
{
	shares_need_own_user(parser, "quota", has_quota);
}

static const struct verb verbs[] = {
	{"quota", cmd_quota, "", "show each site's disk usage and quota", .role = VERB_READ,
	 .node = "data", .service = "quota-watch"},
	{0},
};

static const struct worker workers[] = {
	{"quota", quota_worker},
	{"quota-recount", quota_recount_worker},
	{0},
};

const struct feature quota_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct quota_site)},
	.resolve = check_quotas,
	.verbs = verbs,
	.workers = workers,
};
