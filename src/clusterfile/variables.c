#include "src/clusterfile/variables.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "src/compile/load.h"

static bool wrong(const struct expansion *e, const char *why)
{
	return place_wrong(e->place, "%%{%s}: %s", e->name, why);
}

bool variable_add(struct expansion *e, const char *text)
{
	return (text &&
		words_add(e->arena, e->words, arena_strndup(e->arena, text, strlen(text)))) ||
	       place_wrong(e->place, "out of memory");
}

bool variable_add_number(struct expansion *e, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", (unsigned long long)number);
	return variable_add(e, text);
}

bool variable_add_assignment(struct expansion *e, const char *name, const char *value)
{
	return !value[0] || variable_printf(e, "%s=%s", name, value);
}

/* Only the data nodes run services for a suspended or resting site. */
static bool runs_here(const struct expansion *e, const struct cluster_share *site)
{
	return (!site->suspended && (site->awake || !site_can_rest(site))) || !e->self ||
	       strcmp(e->self->role, "data") == 0;
}

bool variable_add_sites(struct expansion *e, bool (*matches)(const struct cluster_share *site))
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++)
		good = !matches(&e->cluster->share[i]) || !runs_here(e, &e->cluster->share[i]) ||
		       variable_add(e, e->cluster->share[i].name);
	return good;
}

bool variable_add_all_sites(struct expansion *e, bool (*matches)(const struct cluster_share *site))
{
	bool good = true;

	for (size_t i = 0; good && i < e->cluster->share_count; i++)
		good = !matches(&e->cluster->share[i]) ||
		       variable_add(e, e->cluster->share[i].name);
	return good;
}

/* It has a log worker and an owner worker of its own. */
static bool is_standing(const struct cluster_share *site)
{
	return !site->behind_nginx;
}

static bool read_standing(struct expansion *e)
{
	return variable_add_all_sites(e, is_standing);
}

static bool add_address(struct expansion *e, const struct ipv4_prefix *address)
{
	char text[INET_ADDRSTRLEN] = "";

	inet_ntop(AF_INET, &address->address, text, sizeof(text));
	return variable_add(e, text);
}

/* Names or ports of all sites; `sites` has the first of them last. */
static bool read_shares(struct expansion *e)
{
	const size_t count = e->cluster->share_count, first = strcmp(e->name, "sites") == 0;
	bool good = true;

	for (size_t i = 0; good && i < count; i++) {
		const struct cluster_share *site = &e->cluster->share[(i + first) % count];
		if (strcmp(e->name, "shares") == 0 && !runs_here(e, site))
			continue;
		good = strcmp(e->name, "ports") == 0 ? variable_add_number(e, site->port)
						     : variable_add(e, site->name);
	}
	return good;
}

/* A range, if a sandbox cannot list so many. */
static bool read_ports(struct expansion *e)
{
	unsigned first = UINT16_MAX, last = 0;

	if (e->cluster->share_count <= CAGE_PORTS_MAX)
		return read_shares(e);
	for (size_t i = 0; i < e->cluster->share_count; i++) {
		first = MIN(first, e->cluster->share[i].port);
		last = MAX(last, e->cluster->share[i].port);
	}
	return variable_printf(e, "%u-%u", first, last);
}

static bool read_node(struct expansion *e)
{
	return e->node ? variable_add(e, e->node)
		       : wrong(e, "this node has no name: no node.conf, no --node=NAME");
}

static bool read_peer(struct expansion *e)
{
	const struct cluster_node *peer = cluster_peer(e->cluster, e->self);

	if (!peer)
		return wrong(e, "this node has no peer");
	return strcmp(e->name, "peer") == 0 ? variable_add(e, peer->name)
					    : add_address(e, &peer->address);
}

static bool read_default_share(struct expansion *e)
{
	const struct cluster *cluster = e->cluster;

	return cluster->share_count > 0 ? variable_add(e, cluster->share[0].name)
					: wrong(e, "the cluster has no share");
}

static bool read_address(struct expansion *e)
{
	const struct cluster_address *address =
		cluster_find_address(e->cluster, e->name + strlen("address."));

	return address ? add_address(e, &address->address)
		       : wrong(e, "no such service address in cluster.conf");
}

static bool has_role(struct expansion *e, const char *role)
{
	return cluster_has_role(e->cluster, role) ||
	       place_wrong(e->place, "%%{%s}: found role \"%s\", expected the role of a node",
			   e->name, role);
}

/* Names or addresses of the nodes of a role. */
static bool read_nodes(struct expansion *e)
{
	const struct cluster *cluster = e->cluster;
	const char *role = strchr(e->name, '.') + 1;
	bool good = has_role(e, role);

	for (size_t i = 0; good && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, role) == 0)
			good = *e->name == 'n' ? variable_add(e, node->name)
					       : add_address(e, &node->address);
	}
	return good;
}

/* Names, IPv4 or IPv6 addresses of the service addresses of a role. */
static bool read_leases(struct expansion *e)
{
	const struct cluster *cluster = e->cluster;
	const char *role = strchr(e->name, '.') + 1, kind = e->name[strlen("leases")];
	/* Addresses that nobody has yet are asked for in templates of every role. */
	bool good = kind == '4' || has_role(e, role);

	for (size_t i = 0; good && i < cluster->address_count; i++) {
		const struct cluster_address *address = &cluster->address[i];
		char text[INET6_ADDRSTRLEN] = "";
		if (strcmp(address->role, role) != 0 || address->database)
			continue;
		if (kind == '.')
			good = variable_add(e, address->name);
		else if (kind == '4')
			good = add_address(e, &address->address);
		else if (address->address6.length > 0)
			good = variable_add(e, inet_ntop(AF_INET6, &address->address6.address, text,
							 sizeof(text)));
	}
	return good;
}

static bool read_share_address(struct expansion *e)
{
	return add_address(e, &cluster_share_address(e->cluster, e->site, e->self)->address);
}

static const struct variable own_variables[] = {
	{"node", OF_ANYBODY, FORM_VALUE, .read = read_node},
#define AT(member) offsetof(struct cluster_node, member)
	{"role", OF_NODE, FORM_NAME, .at = AT(role)},
	{"address", OF_NODE, FORM_ADDRESS, .at = AT(address)},
	{"disk", OF_NODE, FORM_TEXT, .at = AT(disk), .text = "this node has no disk"},
	{"cache", OF_NODE, FORM_TEXT, .at = AT(cache), .text = "this node has no cache"},
	{"peer", OF_NODE, FORM_VALUE, .read = read_peer},
	{"peer.address", OF_NODE, FORM_VALUE, .read = read_peer},
#undef AT
#define AT(member) offsetof(struct cluster, member)
	{"cluster", OF_CLUSTER, FORM_NAME, .at = AT(name)},
	{"gossip-port", OF_CLUSTER, FORM_PORT, .at = AT(gossip_port)},
	{"default-share", OF_CLUSTER, FORM_VALUE, .read = read_default_share},
	{"shares", OF_CLUSTER, FORM_LIST, .read = read_shares},
	{"ports", OF_CLUSTER, FORM_LIST, .read = read_ports},
	{"sites.standing", OF_CLUSTER, FORM_LIST, .read = read_standing},
	{"sites", OF_CLUSTER, FORM_LIST, .read = read_shares},
	{"address.", OF_CLUSTER, FORM_VALUE, .read = read_address},
	{"nodes.", OF_CLUSTER, FORM_LIST, .read = read_nodes},
	{"addresses.", OF_CLUSTER, FORM_LIST, .read = read_nodes},
	{"leases.", OF_CLUSTER, FORM_LIST, .read = read_leases},
	{"leases4.", OF_CLUSTER, FORM_LIST, .read = read_leases},
	{"leases6.", OF_CLUSTER, FORM_LIST, .read = read_leases},
#undef AT
#define AT(member) offsetof(struct cluster_share, member)
	{"share.address", OF_SITE, FORM_VALUE, .read = read_share_address},
	{"share.user", OF_SITE, FORM_NUMBER, .at = AT(user)},
	{"share.port", OF_SITE, FORM_PORT, .at = AT(port)},
	{"share.host", OF_SITE, FORM_TEXT, .at = AT(host)},
#undef AT
	{0},
};

static const struct variable *find_in(const struct variable *table, const char *name)
{
	for (const struct variable *row = table; row && row->name; row++) {
		size_t same = 0;
		while (name[same] && name[same] == row->name[same])
			same++;
		if (same > 0 && !row->name[same] &&
		    (row->name[same - 1] == '.') == (name[same] != '\0'))
			return row;
	}
	return NULL;
}

/* *owner: the feature whose table has it; NULL for a general one. */
static const struct variable *find_variable(const char *name, const struct feature **owner)
{
	const struct variable *row = find_in(own_variables, name);

	*owner = NULL;
	for (const struct feature *const *feature = features; !row && *feature; feature++) {
		row = find_in((*feature)->variables, name);
		*owner = *feature;
	}
	return row;
}

/* The struct that `at` of the variable refers to. */
static const void *struct_of(const struct expansion *e, const struct variable *variable,
			     const struct feature *feature)
{
	if (variable->owner == OF_NODE)
		return e->self;
	if (variable->owner == OF_SITE)
		return feature ? feature_settings(feature, KEYS_SITE, &e->site->settings)
			       : (const void *)e->site;
	return feature ? feature_settings(feature, KEYS_TOP, e->cluster->settings)
		       : (const void *)e->cluster;
}

static bool read_field(struct expansion *e, const struct variable *variable, const void *field)
{
	const char *const *text = field;

	switch (variable->form) {
	case FORM_NAME:
		return variable_add(e, field);
	case FORM_TEXT:
		return *text ? variable_add(e, *text) : wrong(e, variable->text);
	case FORM_PORT:
		return variable_add_number(e, *(const uint16_t *)field);
	case FORM_NUMBER:
		return variable_add_number(e, *(const uint32_t *)field);
	case FORM_BYTES:
		return variable_add_number(e, *(const uint64_t *)field);
	case FORM_ADDRESS:
		return add_address(e, field);
	case FORM_WORDS:
		*e->words = *(const struct words *)field;
		return true;
	case FORM_MAYBE:
		return !*(const bool *)field || variable_add(e, variable->text);
	default:
		return wrong(e, "its row has no function");
	}
}

bool variable_read(const struct expander *expander, struct value *value)
{
	const struct expand_scope *scope = expander->scope;
	const struct node_context *context = scope->context;
	struct expansion e = {.arena = expander->arena,
			      .place = expander->place,
			      .name = value->name,
			      .instance = scope->instance,
			      .node = context->name,
			      .cluster = context->cluster,
			      .self = context->self,
			      .secrets = context->secrets,
			      .suited = scope->suited,
			      .scaled = scope->scaled,
			      .words = &value->words};
	const struct feature *feature;
	const struct variable *variable = find_variable(e.name, &feature);

	if (!variable)
		return wrong(&e, "no such variable");
	value->list = variable->form >= FORM_LIST;
	if (variable->owner == OF_ANYBODY)
		return variable->read(&e);
	if (!e.cluster)
		return wrong(&e, "needs cluster.conf, and there is none");
	if (variable->owner == OF_SITE && !scope->instance)
		return wrong(&e, "expected in a template whose instance is a share");
	if (variable->owner == OF_SITE) {
		e.site = cluster_find_share(e.cluster, scope->instance);
		if (!e.site)
			return place_wrong(e.place,
					   "%%{%s}: found \"%s\", expected the name of a share",
					   e.name, scope->instance);
	}
	if (variable->read)
		return variable->read(&e);
	return read_field(&e, variable,
			  (const char *)struct_of(&e, variable, feature) + variable->at);
}
