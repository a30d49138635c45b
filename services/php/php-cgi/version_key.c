/* The key php-version, at the top of cluster.conf and in a site's section. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "services/php/php-cgi/feature.h"
#include "src/clusterfile/sections.h"

#define NOTICE_S (180L * 24 * 60 * 60) /* `check` warns so long before the support ends */

static struct php_cluster *php_cluster(const struct cluster *cluster)
{
	return feature_settings(&php_cgi_feature, KEYS_TOP, cluster->settings);
}

static bool read_version(const struct place *place, const char *value,
			 const struct php_version **version)
{
	char known[128] = "";

	for (size_t i = 0; (*version = php_version_at(i)); i++) {
		if (strcmp((*version)->number, value) == 0)
			return true;
		const size_t used = strlen(known);
		snprintf(known + used, sizeof(known) - used, "%s%s", i ? " or " : "",
			 (*version)->number);
	}
	return place_expected(place, value, "%s", known);
}

bool php_set_site_version(struct parser *parser, const struct place *place, const char *value)
{
	return read_version(place, value, &php_site(parser_site(parser))->version);
}

static bool set_version(struct parser *parser, const struct place *place, const char *value)
{
	return read_version(place, value, &php_cluster(parser->cluster)->version);
}

const struct key php_top_keys[] = {
	{"php-version", "the oldest", "PHP version of the sites that name none",
	 .set = set_version},
	{0},
};

const struct php_version *php_version_of(const struct cluster *cluster,
					 const struct cluster_share *site)
{
	if (php_site(site)->version)
		return php_site(site)->version;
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
	char day[32] = "";
	struct tm parts;

	if (gmtime_r(&when, &parts))
		strftime(day, sizeof(day), "%Y-%m-%d", &parts);
	return strcmp(day, version->support_ends) <= 0;
}

void php_warn(const struct cluster *cluster, struct config_report *warnings)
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
