#include "services/php/apache/feature.h"

#include "src/clusterfile/sections.h"
#include "src/clusterfile/site_keys.h"
#include "src/clusterfile/variables.h"

struct apache_site {
	bool htaccess;
};

bool site_has_apache(const struct cluster_share *site)
{
	const struct apache_site *own =
		feature_settings(&apache_feature, KEYS_SITE, &site->settings);

	return own->htaccess;
}

static const struct key keys[] = {
	{"htaccess", "`no`", "`yes`: Apache serves the site, and obeys its `.htaccess` files", 0,
	 KIND_BOOL, .at = offsetof(struct apache_site, htaccess)},
	{0},
};

/* Apache and php-fpm may send signals. */
static void resolve(struct parser *parser)
{
	shares_need_own_user(parser, "htaccess", site_has_apache);
}

static bool read_sites(struct expansion *e)
{
	return variable_add_sites(e, site_has_apache);
}

static bool read_without(struct expansion *e)
{
	return site_has_apache(e->site) || variable_add(e, "");
}

static const struct variable variables[] = {
	{"shares.htaccess", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"share.htaccess", OF_SITE, FORM_MAYBE, .at = offsetof(struct apache_site, htaccess),
	 .text = ""},
	{"share.no-htaccess", OF_SITE, FORM_LIST, .read = read_without},
	{0},
};

const struct feature apache_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct apache_site)},
	.resolve = resolve,
	.variables = variables,
};
