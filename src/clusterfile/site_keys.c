#include "src/clusterfile/site_keys.h"

#include <stdio.h>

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
	{"port", "by `ports`", "TCP port of the site's PHP workers, 1024 to 32767", 0, KIND_PORT,
	 .at = AT(port), .least = 1024, .most = 32767},
	{"suspended", "`no`",
	 "`yes`: clients get 503, and none of the site's code runs; a restore sets `restoring` or "
	 "`empty`",
	 0, KIND_ENUM, .at = AT(suspended), .words = "no yes restoring empty"},
	{"short-name", "from the name",
	 "name of the site's directory, database and backups; `site rename` sets it", 0, KIND_NAME,
	 .at = AT(name)},
	{"idle-stop", "as at the top",
	 "time without a request after which the site sleeps, 1s to 24h, or `never`", 0, KIND_TIME,
	 .at = AT(idle_stop_ms), .least = 1000, .most = 86400000, .none = "never"},
	{0},
};

void share_defaults(const struct cluster *cluster, struct cluster_share *entry)
{
	entry->user = SHARE_USER_DEFAULT;
	entry->idle_stop_ms = cluster->idle_stop_ms;
	feature_set_defaults(KEYS_SITE, &entry->settings);
}

/* A visitor of one site must never be sent to the pages of another. */
static void assign_ports(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;
	uint8_t taken[(UINT16_MAX + 1) / 8] = {0};

	for (size_t i = 0; i < cluster->share_count; i++) {
		struct cluster_share *site = &cluster->share[i];
		if (!site->port)
			site->port = cluster->ports_by_user ? site_port_of_user(site->user)
							    : cluster_share_port(site->name);
		for (size_t j = 0; taken[site->port / 8] >> site->port % 8 & 1 && j < i; j++) {
			if (site->port != cluster->share[j].port)
				continue;
			config_report_add(
				parser->report, parser->file, parser->entry_line[SECTION_SHARE][i],
				"port: found %u, given or made from the %s, as of site %s, "
				"expected ports to differ%s",
				site->port, cluster->ports_by_user ? "user" : "name",
				cluster->share[j].name,
				cluster->ports_by_user
					? ""
					: "; set `port`, or `ports = by-user` at the top");
			break;
		}
		taken[site->port / 8] |= (uint8_t)(1U << site->port % 8);
		cluster->resting_ports[site->port / 8] |=
			(uint8_t)(site_can_rest(site) << site->port % 8);
	}
}

/* Commands and logins accept both names of a site, so no other site may have either. */
static void check_names(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *other =
			site_index_add(cluster, &cluster->share[i], cluster->share[i].name);
		if (other)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "site: found the name or short-name of %s a second time, "
					  "expected names to differ",
					  other->host);
	}
}

static void check_standing(struct parser *parser)
{
	size_t standing = 0;

	for (size_t i = 0; i < parser->cluster->share_count; i++)
		if (!site_can_rest(&parser->cluster->share[i]) && standing++ == SITES_STANDING_MAX)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "site: found more than %d sites that never rest, "
					  "expected `idle-stop` for the others",
					  SITES_STANDING_MAX);
}

void shares_need_own_user(struct parser *parser, const char *key,
			  bool (*has_key)(const struct cluster_share *site))
{
	const struct cluster *cluster = parser->cluster;
	uint16_t alike[4096] = {0}; /* spares most sites the search */

	for (size_t i = 0; i < cluster->share_count; i++)
		alike[cluster->share[i].user % 4096]++;
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		for (size_t j = 0;
		     alike[site->user % 4096] > 1 && has_key(site) && j < cluster->share_count;
		     j++) {
			if (i == j || site->user != cluster->share[j].user)
				continue;
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "%s: found user %u, who owns the files of %s as well, "
					  "expected a user of its own",
					  key, site->user, cluster->share[j].name);
			break;
		}
	}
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
	assign_ports(parser);
	check_standing(parser);
	shares_need_own_user(parser, "idle-stop", site_can_rest);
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
