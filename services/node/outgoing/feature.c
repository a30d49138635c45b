#include "services/node/outgoing/feature.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "services/node/names/feature.h"
#include "services/node/network/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

#define PORTS_MAX 64

static struct outgoing_settings *outgoing_settings(const struct cluster *cluster)
{
	return feature_settings(&outgoing_feature, KEYS_TOP, cluster->settings);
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
	{"arriving", "`no`",
	 "`yes`: no tasks, database events, mail or outgoing connections until a host name leads "
	 "here; an import sets `importing`, then `yes`",
	 SAME_PAGES, KIND_ENUM, .at = offsetof(struct outgoing_site, arrival),
	 .words = "no yes importing"},
	{0},
};

static bool has_firewall(const struct cluster *cluster)
{
	return network_settings(cluster)->wireguard;
}

static void resolve(struct parser *parser)
{
	if (outgoing_settings(parser->cluster)->closes_smtp && !has_firewall(parser->cluster))
		config_report_add(parser->report, parser->file, 0,
				  "found port-25 = closed, expected network = wireguard too: a "
				  "plain network has no firewall");
}

/* A cluster file from before the DNS change must not cut a live shop off. `site move` gives its
 * suspended copy the key. */
static const char *refuse_change(const struct cluster *old, const struct cluster *new, bool force)
{
	static char why[NAME_BYTES + 96];

	for (size_t i = 0; old && !force && i < old->share_count; i++) {
		const struct cluster_share *site = cluster_find_share(new, old->share[i].name);
		if (!site || !site_is_arriving(site) || site_is_arriving(&old->share[i]) ||
		    old->share[i].suspended)
			continue;
		snprintf(why, sizeof(why),
			 "%s is live, and `arriving` would stop its tasks and mail; --force does "
			 "that",
			 site->name);
		return why;
	}
	return NULL;
}

enum limiter { LIMITED_BY_NOTHING, LIMITED_BY_FIREWALL, LIMITED_BY_SANDBOX };

static enum limiter limiter_of(const struct cluster *cluster, const struct cluster_share *site)
{
	if (!outgoing_site(site)->limited && !site_is_arriving(site))
		return LIMITED_BY_NOTHING;
	return has_firewall(cluster) && site_has_own_user(cluster, site) ? LIMITED_BY_FIREWALL
									 : LIMITED_BY_SANDBOX;
}

static struct words open_ports(const struct cluster_share *site)
{
	return site_is_arriving(site) ? (struct words){0} : outgoing_site(site)->ports;
}

static bool read_service(struct expansion *e)
{
	return !e->self || strcmp(e->self->role, "php") != 0 || !has_firewall(e->cluster) ||
	       variable_add(e, "outgoing");
}

static bool read_users(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++)
		good = limiter_of(e->cluster, &e->cluster->share[i]) != LIMITED_BY_FIREWALL ||
		       variable_add_number(e, e->cluster->share[i].user);
	return good;
}

static bool read_ports(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++) {
		const struct cluster_share *site = &e->cluster->share[i];
		if (limiter_of(e->cluster, site) != LIMITED_BY_FIREWALL)
			continue;
		const struct words ports = open_ports(site);
		for (size_t k = 0; good && k < ports.count; k++)
			good = variable_printf(e, "%u . %s", site->user, ports.word[k]);
	}
	return good;
}

static bool add_address(struct expansion *e, const struct ipv4_prefix *prefix)
{
	return variable_printf(e, "%s", inet_ntoa(prefix->address));
}

/* A limited site keeps its database, its name servers and its own pages. */
static bool add_inside(struct expansion *e)
{
	const struct cluster *cluster = e->cluster;
	const struct words *servers = &names_settings(cluster)->nameservers;
	bool good = variable_add(e, "127.0.0.1");

	for (size_t i = 0; good && i < servers->count; i++)
		good = variable_printf(e, "%s:53", servers->word[i]);
	for (size_t i = 0; good && i < cluster->address_count; i++)
		if (cluster->address[i].database || strcmp(cluster->address[i].role, "web") == 0)
			good = add_address(e, &cluster->address[i].address);
	for (size_t i = 0; good && i < cluster->node_count; i++)
		if (strcmp(cluster->node[i].role, "web") == 0)
			good = add_address(e, &cluster->node[i].address);
	return good;
}

/* Always a list, so that a change restarts nothing. A limit is not optional. */
static bool read_connect(struct expansion *e)
{
	if (limiter_of(e->cluster, e->site) != LIMITED_BY_SANDBOX)
		return variable_add(e, "1-65535") && variable_add(e, "optional");
	const struct words ports = open_ports(e->site);
	bool good = add_inside(e);
	for (size_t i = 0; good && i < ports.count; i++)
		good = variable_add(e, ports.word[i]);
	return good;
}

static const struct variable variables[] = {
	{"outgoing", OF_ANYBODY, FORM_LIST, .read = read_service},
	{"outgoing.users", OF_CLUSTER, FORM_LIST, .read = read_users},
	{"outgoing.ports", OF_CLUSTER, FORM_LIST, .read = read_ports},
	{"share.connect", OF_SITE, FORM_LIST, .read = read_connect},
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

const struct feature outgoing_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct outgoing_settings), NULL},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct outgoing_site), NULL},
	.resolve = resolve,
	.refuse_change = refuse_change,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
