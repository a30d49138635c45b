#include "services/operation/operator/feature.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "services/node/network/feature.h"
#include "services/sites/ssh/ssh_key.h"
#include "src/cli/commands.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

const struct operator_key *operator_find(const struct cluster *cluster, const char *fingerprint)
{
	const struct operator_key *key = operator_settings(cluster)->keys;

	while (key && strcmp(key->fingerprint, fingerprint) != 0)
		key = key->next;
	return key;
}

bool operator_is_admin(const struct cluster *cluster)
{
	const char *fingerprint = getenv(OPERATOR_FINGERPRINT);
	const struct operator_key *key = fingerprint ? operator_find(cluster, fingerprint) : NULL;

	return !fingerprint || (key && key->role == OPERATOR_ADMIN);
}

const char *operator_lockout(const struct cluster *cluster)
{
	const char *address = getenv(OPERATOR_ADDRESS);

	if (!operator_is_admin(cluster))
		return "your own key would lose the role admin. Apply this with another admin's "
		       "key";
	if (address && !network_admits_operator(cluster, (struct in_addr){inet_addr(address)}))
		return "operator-from lacks your own address, which `log operator` shows";
	return NULL;
}

static const char *refuse_change(const struct cluster *old, const struct cluster *new, bool force)
{
	(void)old, (void)force;
	return operator_lockout(new);
}

static const char *after_word(const char *text)
{
	text += strcspn(text, " \t");
	return text + strspn(text, " \t");
}

static bool set_key(struct parser *parser, const struct place *place, const char *value)
{
	struct operator_settings *settings = operator_settings(parser->cluster);
	struct operator_key *key = arena_alloc(parser->arena, sizeof(*key));
	const char *role = arena_strndup(parser->arena, value, strcspn(value, " \t"));
	const char *line = after_word(value);

	if (!key || !role)
		return place_wrong(place, "out of memory");
	if (!operator_role_parse(role, &key->role))
		return place_expected(place, role,
				      "read, operate or admin, and then the public key");
	if (!value_ssh_key(parser->arena, place, line, &key->key))
		return false;
	key->fingerprint = ssh_key_fingerprint(parser->arena, key->key);
	if (!key->fingerprint)
		return place_wrong(place, "out of memory");
	if (operator_find(parser->cluster, key->fingerprint))
		return place_wrong(
			place, "found the key of an earlier line, expected one role for each key");
	key->comment = after_word(after_word(line));
	key->next = settings->keys;
	settings->keys = key;
	return true;
}

static bool set_port(struct parser *parser, const struct place *place, const char *value)
{
	int64_t port = 0;

	if (!value_number(place, value, 1024, 32767, &port))
		return false;
	operator_settings(parser->cluster)->port = (uint16_t)port;
	return true;
}

static const struct key top_keys[] = {
	{"operator-key", "none",
	 "role (`read`, `operate` or `admin`) and public SSH key of a user of `supervisor -H`",
	 REPEATS, .set = set_key},
	{"operator-port", "`7922`", "TCP port of each node for `supervisor -H`, 1024 to 32767",
	 .set = set_port},
	{0},
};

static const struct operator_settings defaults = {.port = 7922};

/* What else listens on that port; NULL: nothing. */
static const char *port_user(const struct cluster *cluster, uint16_t port)
{
	static const uint16_t fixed[] = {2049, 2050, 3306, 7788, 7789, 21064};

	for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++)
		if (port == fixed[i])
			return "a service of the data nodes";
	for (size_t i = 0; i < cluster->share_count; i++)
		if (port == cluster->share[i].port)
			return cluster->share[i].name;
	if (port == cluster->gossip_port)
		return "gossip-port";
	if (port == network_settings(cluster)->health_port)
		return "health-port";
	return port == network_settings(cluster)->ssh_port ? "ssh-port" : NULL;
}

static void resolve(struct parser *parser)
{
	const struct operator_settings *settings = operator_settings(parser->cluster);
	const char *user = port_user(parser->cluster, settings->port);

	if (settings->keys && user)
		config_report_add(
			parser->report, parser->file, 0,
			"operator-port: found %u, which %s uses too, expected a free port",
			settings->port, user);
}

static bool read_service(struct expansion *e)
{
	return !operator_settings(e->cluster)->keys || variable_add(e, "operator");
}

static bool read_port(struct expansion *e)
{
	const struct operator_settings *settings = operator_settings(e->cluster);

	return !settings->keys || variable_add_number(e, settings->port);
}

/* A `from` pattern of authorized_keys(5): anywhere but the VMs, which run the sites' code. */
static const char *allowed_sources(struct arena *arena, const struct cluster *cluster)
{
	const char *pattern = "*,!127.0.0.0/8";

	for (size_t i = 0; pattern && i < cluster->node_count; i++)
		if (!cluster_is_host(&cluster->node[i]))
			pattern = arena_printf(arena, "%s,!%s", pattern,
					       inet_ntoa(cluster->node[i].address.address));
	for (size_t i = 0; pattern && i < cluster->node_count; i++)
		if (!cluster_is_host(&cluster->node[i]) && cluster->node[i].endpoint.s_addr)
			pattern = arena_printf(arena, "%s,!%s", pattern,
					       inet_ntoa(cluster->node[i].endpoint));
	return pattern;
}

static bool read_keys(struct expansion *e)
{
	const char *from = allowed_sources(e->arena, e->cluster);

	if (!from)
		return variable_add(e, NULL);
	for (const struct operator_key *key = operator_settings(e->cluster)->keys; key;
	     key = key->next)
		if (!variable_printf(e, "restrict,from=\"%s\",command=\"%s\" %s", from,
				     key->fingerprint, key->key))
			return false;
	return true;
}

/* On the cards, an operator also reaches a node whose tunnel is broken. */
static bool has_cards(const struct expansion *e)
{
	return network_node(e->cluster, e->self)->cards.count > 0;
}

static bool read_network(struct expansion *e)
{
	return variable_add(e, has_cards(e) ? "cards" : "network");
}

static bool read_address(struct expansion *e)
{
	return variable_add(e, has_cards(e) ? "0.0.0.0"
					    : arena_printf(e->arena, "%s",
							   inet_ntoa(e->self->address.address)));
}

static const struct variable variables[] = {
	{"operator-network", OF_NODE, FORM_VALUE, .read = read_network},
	{"operator-address", OF_NODE, FORM_VALUE, .read = read_address},
	{"operator", OF_CLUSTER, FORM_LIST, .read = read_service},
	{"operator-port", OF_CLUSTER, FORM_LIST, .read = read_port},
	{"operator-keys", OF_CLUSTER, FORM_LIST, .read = read_keys},
	{0},
};

static const struct verb verbs[] = {
	{"config", cmd_config, "[FILE]", "print the current cluster file", .role = VERB_READ,
	 .node = "any"},
	{"host-key", cmd_host_key, "", "print this node's public SSH host key", .role = VERB_READ},
	{"cluster", cmd_client,
	 "create FILE [--images=DIR] [--restore=REPOSITORY] [--timeout=SECONDS] [--yes]",
	 "install a cluster on rented machines", .role = VERB_LOCAL},
	{"cluster", cmd_client,
	 "upgrade [--images=DIR|--back] [--timeout=SECONDS] [--pause=SECONDS] [--yes]",
	 "boot new images, node by node", .role = VERB_LOCAL},
	{"cluster", cmd_client, "rescue MACHINE... [--yes]", "repair lost keys and new addresses",
	 .role = VERB_LOCAL},
	{"cluster", cmd_client, "restart FILE [--yes]", "stop all nodes to change lease or voters",
	 .role = VERB_LOCAL},
	{"cluster", cmd_client, "repair [NODE] [--yes]", "repair the filesystem; sites go offline",
	 .role = VERB_LOCAL},
	{"cluster", cmd_client, "defaults [--yes]", "add the settings that new clusters get",
	 .role = VERB_LOCAL},
	{"cluster", cmd_client, "connect ADDRESS[:PORT] [--yes]",
	 "register the cluster of that node", .role = VERB_LOCAL},
	{"cluster", cmd_client, "connect FILE FILE", "register a cluster file and host keys",
	 .role = VERB_LOCAL},
	{"cluster", cmd_client, "list", "list the clusters that -H knows", .role = VERB_LOCAL},
	{"support", cmd_client, "[FILE]", "archive the logs and state of all nodes",
	 .role = VERB_LOCAL},
	{"top", cmd_client, "", "show what each site uses now", .role = VERB_LOCAL},
	{0},
};

static const struct worker workers[] = {
	{"document", operator_document_worker},
	{"operator", operator_worker},
	{"operator-host-key", operator_host_key_worker},
	{0},
};

static const struct worker hooks[] = {
	{"operator-login", operator_login},
	{"-operator-login", operator_login}, /* as a login shell */
	{0},
};

static const char *lacks(const struct cluster *cluster)
{
	size_t admins = 0;

	for (const struct operator_key *key = operator_settings(cluster)->keys; key;
	     key = key->next)
		admins += key->role == OPERATOR_ADMIN;
	return admins == 1 ? "a second admin (key operator-key)" : NULL;
}

const struct feature operator_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct operator_settings), &defaults},
	.resolve = resolve,
	.lacks = lacks,
	.refuse_change = refuse_change,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
	.hooks = hooks,
};
