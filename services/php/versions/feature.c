#include "services/php/versions/feature.h"

#include <string.h>
#include <time.h>

#include "src/base/clock.h"
#include "src/base/str.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

#define NOTICE_S (180L * 24 * 60 * 60) /* `check` warns so long before the support ends */

struct php_cluster {
	const struct php_version *version; /* NULL: not given */
};

static struct php_cluster *php_cluster(const struct cluster *cluster)
{
	return feature_settings(&versions_feature, KEYS_TOP, cluster->settings);
}

static bool parse_version(const struct place *place, const char *value,
			  const struct php_version **version)
{
	char known[128] = "";

	for (size_t i = 0; (*version = php_version_at(i)); i++) {
		if (strcmp((*version)->number, value) == 0)
			return true;
		str_append(known, sizeof(known), "%s%s", i ? " or " : "", (*version)->number);
	}
	return place_expected(place, value, "%s", known);
}

static bool set_site_version(struct parser *parser, const struct place *place, const char *value)
{
	return parse_version(place, value, &versions_site(parser_site(parser))->version);
}

static bool set_version(struct parser *parser, const struct place *place, const char *value)
{
	return parse_version(place, value, &php_cluster(parser->cluster)->version);
}

static const struct key top_keys[] = {
	{"php-version", "the oldest", "PHP version of the sites that name none",
	 .set = set_version},
	{0},
};

static bool is_optional_extension(const struct place *place, const char *name)
{
	return words_have(&php_version_default()->optional, name) ||
	       place_expected(place, name, "one of those in `supervisor help php-extensions`");
}

static const struct key site_keys[] = {
	{"php-version", "as at the top", "PHP version of the site's pages and tasks",
	 .set = set_site_version},
	{"php-extensions", "`none`",
	 "extensions that only this site loads: `gmp`, `imagick`, `soap`",
	 .at = offsetof(struct versions_site, extensions), .each = is_optional_extension,
	 .none = "none"},
	{0},
};

const struct php_version *php_version_of(const struct cluster *cluster,
					 const struct cluster_share *site)
{
	if (versions_site(site)->version)
		return versions_site(site)->version;
	return php_cluster(cluster)->version ? php_cluster(cluster)->version
					     : php_version_default();
}

size_t php_version_sites(const struct cluster *cluster, const struct php_version *version)
{
	size_t count = 0;

	for (size_t i = 0; i < cluster->share_count; i++)
		count += php_version_of(cluster, &cluster->share[i]) == version;
	return count;
}

static bool is_supported(const struct php_version *version, time_t when)
{
	char day[32];

	return strcmp(clock_utc(day, sizeof(day), "%F", when), version->support_ends) <= 0;
}

static void warn(const struct cluster *cluster, struct config_report *warnings)
{
	const struct php_version *version = NULL;
	const time_t now = time(NULL);

	for (size_t i = 0; (version = php_version_at(i)); i++) {
		const size_t sites = php_version_sites(cluster, version);
		if (sites == 0 || is_supported(version, now + NOTICE_S))
			continue;
		config_report_add(warnings, "php-version", 0,
				  "%zu site%s PHP %s, which is past its upstream support %s %s. "
				  "Set php-version to a newer version",
				  sites, sites == 1 ? " uses" : "s use", version->number,
				  is_supported(version, now) ? "after" : "since",
				  version->support_ends);
	}
}

static bool read_version(struct expansion *e)
{
	return variable_add(e, php_version_of(e->cluster, e->site)->number);
}

static bool read_ini_folders(struct expansion *e)
{
	const char *version = php_version_of(e->cluster, e->site)->number;
	const char *list = arena_printf(e->arena, "/etc/php/%s/cgi/conf.d", version);
	const struct words *extensions = &versions_site(e->site)->extensions;

	for (size_t i = 0; list && i < extensions->count; i++)
		if (!strstr(list, extensions->word[i]))
			list = arena_printf(e->arena, "%s:/etc/php/%s/optional/%s", list, version,
					    extensions->word[i]);
	return variable_add(e, list);
}

static const struct variable variables[] = {
	{"share.php-version", OF_SITE, FORM_VALUE, .read = read_version},
	{"share.php-ini-folders", OF_SITE, FORM_VALUE, .read = read_ini_folders},
	{0},
};

static const struct worker workers[] = {
	{"php-versions", php_versions_worker},
	{0},
};

const struct feature versions_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct php_cluster)},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct versions_site)},
	.warn = warn,
	.variables = variables,
	.workers = workers,
};
