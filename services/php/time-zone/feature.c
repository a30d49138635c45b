#include "services/php/time-zone/feature.h"

#include "services/php/time-zone/zones.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

static const char **zone_of(const struct cluster_share *site)
{
	return feature_settings(&time_zone_feature, KEYS_SITE, &site->settings);
}

const char *site_time_zone(const struct cluster_share *site)
{
	return *zone_of(site);
}

static bool set_zone(struct parser *parser, const struct place *place, const char *value)
{
	const char **zone = zone_of(parser_site(parser));
	char name[ZONE_BYTES];
	const enum zone_match match = zone_find(value, name);

	if (match != ZONE_EXACT)
		return place_expected(place, value, "a time zone, such as %s",
				      match == ZONE_OF_PLACE ? name : "Europe/Berlin");
	*zone = arena_printf(parser->arena, "%s", name);
	return *zone || place_wrong(place, "out of memory");
}

static const struct key keys[] = {
	{"time-zone", "`UTC`",
	 "time zone of the site's tasks, PHP and SQL, such as `Europe/Berlin`", .set = set_zone},
	{0},
};

static bool read_zone(struct expansion *e)
{
	return !site_time_zone(e->site) || variable_add(e, site_time_zone(e->site));
}

static const struct variable variables[] = {
	{"share.time-zone", OF_SITE, FORM_LIST, .read = read_zone},
	{0},
};

const struct feature time_zone_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(const char *)},
	.variables = variables,
};
