#include "services/node/hetzner/feature.h"

#include <ctype.h>
#include <string.h>

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

#define ADDRESS_KEY "hetzner-floating-ip"

struct hetzner_settings {
	char address[NAME_BYTES];
	int line;
};

static struct hetzner_settings *settings_of(const struct cluster *cluster)
{
	return feature_settings(&hetzner_feature, KEYS_TOP, cluster->settings);
}

bool hetzner_routes(const struct cluster *cluster, const struct cluster_address *address)
{
	return strcmp(settings_of(cluster)->address, address->name) == 0;
}

static const char *token_of(const struct key_values *secrets)
{
	return feature_settings(&hetzner_feature, KEYS_NODE, secrets);
}

static bool set_address(struct parser *parser, const struct place *place, const char *value)
{
	settings_of(parser->cluster)->line = place->line;
	return value_name(place, value, settings_of(parser->cluster)->address);
}

/* It becomes a header in curl's configuration. No message shows it. */
static bool set_token(const struct place *place, const char *value, void *field)
{
	const char quote[] = {(char)(*value == '"' || *value == '\'' ? *value : '\0'), '\0'};
	const char *token = value + strlen(quote);
	size_t length = 0;

	while (isalnum((unsigned char)token[length]))
		length++;
	if (length != HETZNER_TOKEN_LENGTH || strcmp(token + length, quote) != 0)
		return place_wrong(place, "expected an API token of %d letters and digits",
				   HETZNER_TOKEN_LENGTH);
	memcpy(field, token, length);
	return true;
}

static const struct key top_keys[] = {
	{ADDRESS_KEY, "none", "name of the web address that is a Floating IP of Hetzner Cloud",
	 .set = set_address},
	{0},
};

static const struct key node_keys[] = {
	{"hetzner-token", "none", "API token for `" ADDRESS_KEY "`; on data nodes only",
	 .secret = set_token},
	{0},
};

static void resolve(struct parser *parser)
{
	const struct hetzner_settings *settings = settings_of(parser->cluster);
	const struct cluster_address *address =
		cluster_find_address(parser->cluster, settings->address);
	const struct place place = {parser->report, parser->file, settings->line, ADDRESS_KEY};

	if (settings->address[0] && (!address || strcmp(address->role, "web") != 0))
		place_expected(&place, settings->address, "the name of an address of role web");
}

static bool check_node(const struct cluster *cluster, const struct cluster_node *self,
		       const struct key_values *secrets, const char *directory,
		       struct config_report *report)
{
	const bool is_data = strcmp(self->role, "data") == 0, has_token = *token_of(secrets);

	if (has_token && !is_data)
		config_report_add(report, directory, 0,
				  "node.conf: found \"hetzner-token\", expected it on data nodes "
				  "only: it can delete every server");
	else if (is_data && !has_token && settings_of(cluster)->address[0])
		config_report_add(report, directory, 0,
				  "node.conf: found no key \"hetzner-token\", expected one on all "
				  "data nodes for \"" ADDRESS_KEY "\"");
	else
		return true;
	return false;
}

static bool read_address(struct expansion *e)
{
	const char *name = settings_of(e->cluster)->address;

	return !*name || variable_add(e, name);
}

static bool read_token(struct expansion *e)
{
	return !e->secrets ||
	       variable_add_assignment(e, HETZNER_TOKEN_VARIABLE, token_of(e->secrets));
}

static const struct variable variables[] = {
	{"hetzner.address", OF_CLUSTER, FORM_LIST, .read = read_address},
	{"hetzner.token", OF_CLUSTER, FORM_LIST, .read = read_token},
	{0},
};

static const struct worker workers[] = {
	{"floating-ip", floating_ip_worker},
	{0},
};

const struct feature hetzner_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct hetzner_settings), NULL},
	.keys[KEYS_NODE] = {node_keys, HETZNER_TOKEN_LENGTH + 1, NULL},
	.resolve = resolve,
	.check_node = check_node,
	.variables = variables,
	.workers = workers,
};
