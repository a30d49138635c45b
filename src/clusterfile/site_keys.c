#include "src/clusterfile/site_keys.h"

#include <stdio.h>
#include <string.h>

#include "src/syntax/values.h"

static bool set_address(struct parser *parser, const struct place *place, const char *value)
{
	parser->share_address[parser->cluster->share_count - 1] =
		(struct reference){place->line, value};
	return true;
}

/* No system user's: those of Debian end at 999, and the images' own lie around 800. */
static bool set_user(struct parser *parser, const struct place *place, const char *value)
{
	int64_t user;

	if (!number_in(value, SITE_USER_MIN, SITE_USER_MAX, &user) &&
	    !number_in(value, SHARE_USER_DEFAULT, SHARE_USER_DEFAULT, &user))
		return place_expected(place, value, "%d, or a number from %d to %d",
				      SHARE_USER_DEFAULT, SITE_USER_MIN, SITE_USER_MAX);
	parser_site(parser)->user = (uint32_t)user;
	return true;
}

static bool set_short_name(struct parser *parser, const struct place *place, const char *value)
{
	struct cluster_share *site = parser_site(parser);
	const bool default_port = site->port == cluster_share_port(site->name);

	if (!value_name(place, value, site->name))
		return false;
	if (default_port)
		site->port = cluster_share_port(site->name);
	return true;
}

#define AT(member) offsetof(struct cluster_share, member)

const struct key own_site_keys[] = {
	{"address", "required",
	 "name of the service address, of role `data`, from which the nodes mount the site's files",
	 REQUIRED, .set = set_address},
	{"nfs", "`one-server`",
	 "`nearest` spreads the nodes over the file servers; file locks then work only within one "
	 "server",
	 0, KIND_EITHER, .at = AT(nearest), .words = "one-server nearest"},
	{"user", "`800`",
	 "uid that owns the site's files and runs its PHP, 1000 to 59999; give each site its own",
	 .set = set_user},
	{"port", "from the name", "TCP port of the site's PHP workers, 1024 to 32767", 0, KIND_PORT,
	 .at = AT(port), .least = 1024, .most = 32767},
	{"suspended", "`no`",
	 "`yes`: clients get 503, and none of the site's code runs; a restore sets `restoring` or "
	 "`empty`",
	 0, KIND_ENUM, .at = AT(suspended), .words = "no yes restoring empty"},
	{"short-name", "from the name",
	 "name of the site's directory, database and backups; `site rename` sets it",
	 .set = set_short_name},
	{0},
};

void share_defaults(struct cluster_share *entry)
{
	memcpy(entry->section, entry->name, NAME_BYTES);
	entry->user = SHARE_USER_DEFAULT;
	entry->port = cluster_share_port(entry->name);
	feature_set_defaults(KEYS_SITE, &entry->settings);
}

/* A visitor of one site must never be sent to the pages of another. */
static void check_ports(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		for (size_t j = 0; j < i; j++)
			if (cluster->share[i].port == cluster->share[j].port)
				config_report_add(
					parser->report, parser->file,
					parser->entry_line[SECTION_SHARE][i],
					"port: found %u, given or made from the name, as of site "
					"%s, expected ports to differ",
					cluster->share[i].port, cluster->share[j].name);
}

/* Commands and logins accept both names of a site, so no other site may have either. */
static void check_names(struct parser *parser)
{
	const struct cluster_share *site = parser->cluster->share;

	for (size_t i = 0; i < parser->cluster->share_count; i++)
		for (size_t j = 0; j < i; j++)
			if (strcmp(site[i].name, site[j].name) == 0 ||
			    strcmp(site[i].name, site[j].section) == 0 ||
			    strcmp(site[i].section, site[j].section) == 0)
				config_report_add(parser->report, parser->file,
						  parser->entry_line[SECTION_SHARE][i],
						  "site: found the name or short-name of %s a "
						  "second time, expected names to differ",
						  site[j].host);
}

static void place_beside(const struct cluster *cluster, const char *name, const char *role,
			 struct cluster_share *entry)
{
	snprintf(entry->name, sizeof(entry->name), "%s", name);
	entry->only = role;
	feature_set_defaults(KEYS_SITE, &entry->settings);
	if (cluster->share_count > 0)
		entry->address = cluster->share[0].address;
}

void shares_resolve(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		cluster->share[i].address =
			cluster_data_address(parser, &parser->share_address[i], "address");
	check_names(parser);
	check_ports(parser);
	place_beside(cluster, CERTIFICATES, "web", cluster->certificates);
	place_beside(cluster, SSH_KEYS, "php", cluster->ssh);
	for (const struct feature *const *feature = features; *feature; feature++)
		if ((*feature)->resolve)
			(*feature)->resolve(parser);
	for (size_t i = 0; i < cluster->address_count; i++)
		for (size_t k = 0; k < cluster->share_count; k++)
			cluster->address[i].has_sites |=
				cluster_share_is_at(&cluster->share[k], &cluster->address[i]);
}
