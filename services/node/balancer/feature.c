#include "services/node/balancer/feature.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

bool balancer_has(const char *network, struct in_addr address)
{
	const char *slash = strchr(network, '/');
	char text[INET_ADDRSTRLEN];
	struct in_addr first;
	int64_t length = 32;

	snprintf(text, sizeof(text), "%.*s", (int)strcspn(network, "/"), network);
	return inet_pton(AF_INET, text, &first) == 1 &&
	       (!slash || number_in(slash + 1, 1, 32, &length)) &&
	       ntohl(first.s_addr ^ address.s_addr) >> (32 - length) == 0;
}

#define AT(member) offsetof(struct balancer_settings, member)
static const struct key keys[] = {
	{"proxy-protocol-from", "none",
	 "IPv4 addresses or networks of load balancers that may send the PROXY protocol to the "
	 "ports 7080, 7443 and 7022",
	 REPEATS, .at = AT(from), .each = value_network4},
	{0},
};

/* A site could name any client. */
static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct words *from = &balancer_settings(cluster)->from;

	for (size_t i = 0; i < cluster->node_count; i++)
		for (size_t k = 0; strcmp(cluster->node[i].role, "php") == 0 && k < from->count;
		     k++)
			if (balancer_has(from->word[k], cluster->node[i].address.address))
				config_report_add(parser->report, parser->file,
						  parser->entry_line[SECTION_NODE][i],
						  "found the php node %s in proxy-protocol-from = "
						  "%s, expected only load balancers there",
						  cluster->node[i].name, from->word[k]);
}

/* An empty word, so that a word or line with it stays as it is, or is left out. */
static bool read_switch(struct expansion *e)
{
	return balancer_settings(e->cluster)->from.count == 0 || variable_add(e, "");
}

static const struct variable variables[] = {
	{"balancer", OF_CLUSTER, FORM_LIST, .read = read_switch},
	{"proxy-protocol-from", OF_CLUSTER, FORM_WORDS, .at = AT(from)},
	{0},
};
#undef AT

const struct feature balancer_feature = {
	.keys[KEYS_TOP] = {keys, sizeof(struct balancer_settings)},
	.resolve = resolve,
	.variables = variables,
};
