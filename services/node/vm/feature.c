#include "services/node/vm/feature.h"

#include <string.h>
#include <strings.h>

#include "src/cli/commands.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"

struct vm_settings {
	const char **host; /* of each node; NULL: no node has one */
};

static struct vm_settings *settings_of(const struct cluster *cluster)
{
	return feature_settings(&vm_feature, KEYS_TOP, cluster->settings);
}

const char *vm_host(const struct cluster *cluster, const struct cluster_node *node)
{
	const char **host = settings_of(cluster)->host;

	return host ? host[node->id - 1] : NULL;
}

/* The client passes it to ssh. */
static bool set_host(struct parser *parser, const struct place *place, const char *value)
{
	struct vm_settings *settings = settings_of(parser->cluster);
	struct words words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	const char *name = words.count == 1 ? words.word[0] : "";
	if (!strspn(name, ALPHANUMERIC) || name[strspn(name, ALPHANUMERIC "._-")])
		return place_expected(place, value, "an IPv4 address or a host name");
	if (!settings->host)
		settings->host = arena_alloc(parser->arena, CLUSTER_NODES_MAX * sizeof(name));
	if (!settings->host)
		return place_wrong(place, "out of memory");
	settings->host[parser->cluster->node_count - 1] = name;
	return true;
}

static const struct key member_keys[] = {
	{"host", "none", "physical machine that runs the node, for `check` and `vm move`",
	 .set = set_host, .parts = PART(CLUSTER_SETTINGS)},
	{0},
};

/* A node without the key counts as a machine of its own name. */
static const char *machine_of(const struct cluster *cluster, size_t index)
{
	const char *host = vm_host(cluster, &cluster->node[index]);

	return host ? host : cluster->node[index].name;
}

static void warn_of_host(const struct cluster *cluster, const char *host,
			 struct config_report *warnings)
{
	static const char *const roles[] = {"data", "php", "web"};
	size_t votes = 0;

	for (size_t i = 0; i < cluster->node_count; i++)
		votes += cluster->node[i].voter && strcasecmp(machine_of(cluster, i), host) == 0;
	if (votes > 1 && 2 * votes > cluster->voter_count)
		config_report_add(warnings, host, 0,
				  "this host has %zu of %zu voters: its loss stops all sites",
				  votes, cluster->voter_count);
	for (size_t r = 0; r < sizeof(roles) / sizeof(roles[0]); r++) {
		size_t here = 0, all = 0;
		for (size_t i = 0; i < cluster->node_count; i++)
			if (strcmp(cluster->node[i].role, roles[r]) == 0) {
				all++;
				here += strcasecmp(machine_of(cluster, i), host) == 0;
			}
		if (here > 1 && here == all)
			config_report_add(warnings, host, 0,
					  "this host has all %s nodes: its loss stops all sites",
					  roles[r]);
	}
}

static void warn(const struct cluster *cluster, struct config_report *warnings)
{
	for (size_t i = 0; i < cluster->node_count; i++) {
		size_t first = 0;
		while (strcasecmp(machine_of(cluster, first), machine_of(cluster, i)) != 0)
			first++;
		if (first == i)
			warn_of_host(cluster, machine_of(cluster, i), warnings);
	}
}

static const struct verb verbs[] = {
	{"vm", cmd_client, "move NODE HOST [--yes]", "move a running VM to another host",
	 .role = VERB_LOCAL},
	{0},
};

static const struct worker workers[] = {
	{"vm", vm_worker},
	{0},
};

const struct feature vm_feature = {
	.keys[KEYS_TOP] = {NULL, sizeof(struct vm_settings), NULL},
	.keys[KEYS_MEMBER] = {member_keys, 0, NULL},
	.warn = warn,
	.verbs = verbs,
	.workers = workers,
};
