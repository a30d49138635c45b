#include "services/operation/monitor/feature.h"

#include <arpa/inet.h>
#include <string.h>

#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

static bool is_scraper(const struct place *place, const char *word)
{
	struct in_addr address;

	return value_ipv4(place, word, &address) &&
	       (ntohl(address.s_addr) >> 24 != IN_LOOPBACKNET ||
		place_expected(place, word, "an address that sites cannot use"));
}

#define AT(member) offsetof(struct monitor_settings, member)
static const struct key top_keys[] = {
	{"metrics-from", "none",
	 "IPv4 addresses that may fetch the Prometheus metrics of each node",
	 .at = AT(metrics_from), .most = 8, .each = is_scraper},
	{"metrics-port", "`9746`", "TCP port of the metrics, 1024 to 32767", 0, KIND_PORT,
	 .at = AT(metrics_port), .least = 1024, .most = 32767},
	{0},
};

static const struct monitor_settings defaults = {.metrics_port = 9746};

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct monitor_settings *settings = monitor_settings(cluster);

	for (size_t i = 0; i < settings->metrics_from.count; i++)
		for (size_t k = 0; k < cluster->node_count; k++) {
			const struct cluster_node *node = &cluster->node[k];
			const in_addr_t from = inet_addr(settings->metrics_from.word[i]);
			if (strcmp(node->role, "php") == 0 &&
			    (from == node->address.address.s_addr || from == node->endpoint.s_addr))
				config_report_add(parser->report, parser->file,
						  parser->entry_line[SECTION_NODE][k],
						  "metrics-from: found the address of %s, expected "
						  "one that sites cannot use",
						  node->name);
		}
	for (size_t i = 0; settings->metrics_from.count && i < cluster->share_count; i++)
		if (cluster->share[i].port == settings->metrics_port)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "port: found %u, which is the metrics-port, expected "
					  "ports to differ",
					  settings->metrics_port);
}

static bool read_port(struct expansion *e)
{
	const struct monitor_settings *settings = monitor_settings(e->cluster);

	return !settings->metrics_from.count || variable_add_number(e, settings->metrics_port);
}

static const struct variable variables[] = {
	{"metrics-from", OF_CLUSTER, FORM_WORDS, .at = AT(metrics_from)},
	{"metrics-port", OF_CLUSTER, FORM_LIST, .read = read_port},
	{0},
};

static const struct verb verbs[] = {
	{"events", cmd_events, "[--since=TIME] [--grep=PATTERN] [--lines=N]",
	 "show the history of the cluster", .role = VERB_READ, .node = "data"},
	{"metrics", cmd_metrics, "", "print this node's Prometheus metrics", .role = VERB_READ},
	{0},
};

static const struct worker workers[] = {
	{"monitor", monitor_worker},
	{"collector", collector_worker},
	{"history", history_worker},
	{"metrics", metrics_worker},
	{0},
};

const struct feature monitor_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct monitor_settings), &defaults},
	.resolve = resolve,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
