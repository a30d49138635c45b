#include "services/node/outgoing/feature.h"

#include <dirent.h>
#include <string.h>
#include <strings.h>

#include "services/node/network/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/overrides.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

#define PORTS_MAX 64

static struct outgoing_settings *outgoing_settings(const struct cluster *cluster)
{
	return feature_settings(&outgoing_feature, KEYS_TOP, cluster->settings);
}

static struct outgoing_site *outgoing_site(const struct cluster_share *site)
{
	return feature_settings(&outgoing_feature, KEYS_SITE, &site->settings);
}

const struct cluster_share *outgoing_site_of(const struct cluster *cluster, uint32_t user)
{
	const struct cluster_share *found = NULL;

	for (size_t i = 0; i < cluster->share_count; i++) {
		if (cluster->share[i].user != user)
			continue;
		if (found)
			return NULL;
		found = &cluster->share[i];
	}
	return found;
}

static int is_record(const struct dirent *entry)
{
	return entry->d_name[0] != '.';
}

int outgoing_list(const char *directory, struct dirent ***files)
{
	return scandir(directory, files, is_record, alphasort);
}

static bool set_outgoing(struct parser *parser, const struct place *place, const char *value)
{
	struct outgoing_site *site = outgoing_site(parser_site(parser));

	site->limited = strcasecmp(value, "all") != 0;
	if (!site->limited || strcasecmp(value, "none") == 0 || word_is_no(value))
		return true;
	if (!words_split(parser->arena, place, value, &site->ports))
		return false;
	if (site->ports.count > PORTS_MAX)
		return place_wrong(place, "found %zu ports, expected at most %d", site->ports.count,
				   PORTS_MAX);
	for (size_t i = 0; i < site->ports.count; i++)
		if (!number_in(site->ports.word[i], 1, UINT16_MAX, &(int64_t){0}))
			return place_expected(place, site->ports.word[i],
					      "all, none, or TCP ports such as 80 443");
	return true;
}

static const struct key top_keys[] = {
	{"port-25", "`open`",
	 "`closed`: sites cannot connect to port 25, unless their `outgoing` names it", 0,
	 KIND_EITHER, .at = offsetof(struct outgoing_settings, closes_smtp),
	 .words = "open closed"},
	{0},
};

static const struct key site_keys[] = {
	{"outgoing", "`all`",
	 "TCP ports that the site may connect to outside the cluster, or `none`",
	 COMMAS | SAME_PAGES, .set = set_outgoing},
	{0},
};

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const bool has_firewall = network_settings(cluster)->wireguard;

	if (outgoing_settings(cluster)->closes_smtp && !has_firewall)
		config_report_add(parser->report, parser->file, 0,
				  "found port-25 = closed, expected network = wireguard too: a "
				  "plain network has no firewall");
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (outgoing_site(site)->limited &&
		    (!has_firewall || !outgoing_site_of(cluster, site->user)))
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "site %s: found outgoing, expected %s", site->name,
					  has_firewall ? "a user that no other site has"
						       : "network = wireguard too: a plain network "
							 "has no firewall");
	}
}

static bool read_service(struct expansion *e)
{
	return !e->self || strcmp(e->self->role, "php") != 0 ||
	       !network_settings(e->cluster)->wireguard || variable_add(e, "outgoing");
}

static bool read_users(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++)
		good = !outgoing_site(&e->cluster->share[i])->limited ||
		       variable_add_number(e, e->cluster->share[i].user);
	return good;
}

static bool read_ports(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++) {
		const struct cluster_share *site = &e->cluster->share[i];
		const struct words *ports = &outgoing_site(site)->ports;
		for (size_t k = 0; good && k < ports->count; k++)
			good = variable_add(
				e, arena_printf(e->arena, "%u . %s", site->user, ports->word[k]));
	}
	return good;
}

static const struct variable variables[] = {
	{"outgoing", OF_ANYBODY, FORM_LIST, .read = read_service},
	{"outgoing.users", OF_CLUSTER, FORM_LIST, .read = read_users},
	{"outgoing.ports", OF_CLUSTER, FORM_LIST, .read = read_ports},
	{"outgoing.closed", OF_CLUSTER, FORM_MAYBE,
	 .at = offsetof(struct outgoing_settings, closes_smtp), .text = "25"},
	{0},
};

static const struct verb verbs[] = {
	{"outgoing", cmd_outgoing, "[SITE] [--to=ADDRESS] [--at=TIME] [--since=TIME]",
	 "show the sites' connections to the outside", .role = VERB_READ},
	{0},
};

static const struct worker workers[] = {
	{"outgoing", outgoing_worker},
	{0},
};

/* An earlier firewall.nft.in removes all tables, ours too. */
static const struct override_rule override_rules[] = {
	{"outgoing port-25", {"network/firewall.nft.in:delete table inet firewall"}, NULL},
	{"outgoing port-25", {"network/cards.service:%{outgoing}"}, NULL},
	{0},
};

const struct feature outgoing_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct outgoing_settings), NULL},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct outgoing_site), NULL},
	.resolve = resolve,
	.override_rules = override_rules,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
