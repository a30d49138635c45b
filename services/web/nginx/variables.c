/* The variables that depend on `front-proxy`. Lists called front.… are empty without it, direct.… with it. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysinfo.h>

#include "services/node/balancer/feature.h"
#include "services/node/network/feature.h"
#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/site.h"
#include "services/web/nginx/blocks.h"
#include "services/web/nginx/budget.h"
#include "services/web/nginx/feature.h"
#include "services/php/php-cgi/feature.h"

#define PORT_GROUPS 32 /* lighttpd tries each group, and then each port of one */
#define PORT_BLOCK  128

static bool has_front(const struct expansion *e)
{
	return web_settings(e->cluster)->front;
}

static size_t sites_behind(const struct expansion *e)
{
	return has_front(e) ? e->cluster->share_count : 0;
}

/* The variable has the name of a service that only a cluster with nginx has. */
static bool read_service(struct expansion *e)
{
	return !has_front(e) || variable_add(e, e->name);
}

/* An empty word, so that a word or line with it stays as it is, or is left out. */
static bool read_switch(struct expansion *e)
{
	return has_front(e) != (strcmp(e->name, "front") == 0) || variable_add(e, "");
}

static bool read_direct_balancer(struct expansion *e)
{
	return balancer_settings(e->cluster)->from.count == 0 || read_switch(e);
}

static bool read_direct_sites(struct expansion *e)
{
	const size_t count = e->cluster->share_count - sites_behind(e);
	bool good = true;

	for (size_t i = 1; good && i <= count; i++)
		good = variable_add(e, e->cluster->share[i % count].name);
	return good;
}

static bool read_direct_addresses(struct expansion *e)
{
	return has_front(e) || network_read_listen6(e);
}

static uint32_t client_connections(const struct expansion *e)
{
	return web_settings(e->cluster)->client_connections;
}

static bool read_client_connections(struct expansion *e)
{
	return !client_connections(e) || variable_add_number(e, client_connections(e));
}

static bool read_stream(struct expansion *e)
{
	return (!client_connections(e) && balancer_settings(e->cluster)->from.count == 0) ||
	       variable_add(e, "");
}

static bool read_inner_ports(struct expansion *e)
{
	return !client_connections(e) || (variable_add_number(e, NGINX_INNER_HTTP) &&
					  variable_add_number(e, NGINX_INNER_HTTPS));
}

static bool read_http_port(struct expansion *e)
{
	return variable_add_number(e, client_connections(e) ? NGINX_INNER_HTTP : 80);
}

static bool read_https_port(struct expansion *e)
{
	return variable_add_number(e, client_connections(e) ? NGINX_INNER_HTTPS : 443);
}

static bool read_http_addresses(struct expansion *e)
{
	return client_connections(e) || network_read_listen6(e);
}

static bool read_sites(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < sites_behind(e); i++)
		if (strcmp(e->name, "front.sites") == 0 ||
		    web_site(&e->cluster->share[i])->passwords.count > 0)
			good = variable_add(e, e->cluster->share[i].name);
	return good;
}

/* "HOST SITE" */
static bool read_hosts(struct expansion *e)
{
	const bool wildcards = strcmp(e->name, "front.wildcards") == 0;
	bool good = true;

	for (size_t i = 0; good && i < sites_behind(e); i++) {
		const struct cluster_share *site = &e->cluster->share[i];
		struct words names = web_site(site)->names;
		if (!wildcards) {
			names = (struct words){0};
			good = site_names(e->arena, site, &names) || variable_add(e, NULL);
		}
		for (size_t k = 0; good && k < names.count; k++)
			if ((names.word[k][0] == '*') == wildcards)
				good = variable_printf(e, "%s %s", names.word[k], site->name);
	}
	return good;
}

static bool read_default(struct expansion *e)
{
	const unsigned unknown = web_settings(e->cluster)->unknown_hosts;
	const bool has_default = e->cluster->share_count && (strcmp(e->name, "front.default") == 0
								     ? unknown == UNKNOWN_FIRST_SITE
								     : unknown != UNKNOWN_REFUSE);

	return variable_add(e, has_default ? e->cluster->share[0].name : ".default");
}

/* The different values that the sites have. */
static bool add_distinct(struct expansion *e, uint64_t (*value_of)(const struct cluster_share *))
{
	uint64_t size[CLUSTER_SHARES_MAX];
	size_t count = 0;
	bool good = true;

	for (size_t i = 0; good && i < sites_behind(e); i++) {
		size_t same = 0;
		size[count] = value_of(&e->cluster->share[i]);
		while (size[same] != size[count])
			same++;
		if (same == count)
			good = variable_add_number(e, size[count++]);
	}
	return good;
}

static uint64_t post_kib(const struct cluster_share *site)
{
	return php_post_bytes(site) / 1024;
}

static bool read_post_sizes(struct expansion *e)
{
	return add_distinct(e, post_kib);
}

static const struct budget *budget(void)
{
	static struct budget known;
	struct sysinfo machine = {0};

	if (!known.workers) {
		sysinfo(&machine);
		known = budget_for((uint64_t)machine.totalram * machine.mem_unit,
				   (uint64_t)get_nprocs());
	}
	return &known;
}

static uint64_t request_limit(const struct cluster_share *site)
{
	return MIN(web_site(site)->requests, budget()->site_requests);
}

static bool read_request_limit(struct expansion *e)
{
	return variable_add_number(e, request_limit(e->site));
}

static bool read_request_limits(struct expansion *e)
{
	return add_distinct(e, request_limit);
}

static bool read_workers(struct expansion *e)
{
	return variable_add_number(e, budget()->workers);
}

static bool read_connections(struct expansion *e)
{
	return variable_add_number(e, budget()->connections);
}

static bool read_requests(struct expansion *e)
{
	return variable_add_number(e, budget()->requests);
}

static bool read_memory(struct expansion *e)
{
	return variable_add_number(e, budget()->bytes);
}

/* nginx cannot compare numbers. This pattern matches from the threshold on, cut to its first digit. */
static bool read_threshold(struct expansion *e)
{
	uint64_t first = strcmp(e->name, "front.busy") == 0 ? budget()->busy : budget()->crowded;
	unsigned zeros = 0;

	for (; first > 9; first /= 10)
		zeros++;
	return variable_printf(e, "^(?:[%u-9]|..).{%u}", (unsigned)first, zeros);
}

static bool read_port_groups(struct expansion *e)
{
	bool good = true;

	for (unsigned group = 0; good && sites_behind(e) > 0 && group < PORT_GROUPS; group++)
		good = variable_add_number(e, group);
	return good;
}

/*
 * Marks the ports of the sites, and enough behind the highest to fill its block. lighttpd restarts
 * when this list changes, so it does that for only one of PORT_BLOCK new sites.
 */
static void list_ports(const struct expansion *e, bool listed[UINT16_MAX + 1])
{
	unsigned highest = 0;

	for (size_t i = 0; i < sites_behind(e); i++) {
		listed[e->cluster->share[i].port] = true;
		highest = MAX(highest, e->cluster->share[i].port);
	}
	for (unsigned i = 0; i < PORT_BLOCK; i++)
		listed[highest / PORT_BLOCK * PORT_BLOCK + i] = true;
}

/*
 * The entries of fastcgi.server for the group %i. lighttpd.conf.in has `php`.
 * Of equally busy nodes lighttpd takes the first, so the lists begin with different nodes.
 */
static bool read_backends(struct expansion *e)
{
	const long group = e->instance ? strtol(e->instance, NULL, 10) : -1;
	struct in_addr php[CLUSTER_NODES_MAX];
	size_t count = 0;
	bool listed[UINT16_MAX + 1] = {false}, good = true;

	for (size_t i = 0; i < e->cluster->node_count; i++)
		if (strcmp(e->cluster->node[i].role, "php") == 0)
			php[count++] = e->cluster->node[i].address.address;
	list_ports(e, listed);
	for (unsigned port = (unsigned)group; good && port <= UINT16_MAX; port += PORT_GROUPS) {
		const char *list = "";
		if (!listed[port])
			continue;
		for (size_t k = 0; list && k < count; k++)
			list = arena_printf(e->arena,
					    "%s php + (\"host\" => \"%s\", \"port\" => %u),", list,
					    inet_ntoa(php[(port + k) % count]), port);
		good = variable_add(e, list ? arena_printf(e->arena, "\".%u\" => (%s )", port, list)
					    : NULL);
	}
	return good;
}

/* With what the site may take from the top of the file. */
static bool read_version(struct expansion *e)
{
	const struct web_site *web = web_site(e->site);

	return variable_add_number(e, e->site->digest ^ (uint64_t)e->site->port << 16 ^
					      (uint64_t)*web->balance << 8 ^
					      site_can_rest(e->site));
}

static bool read_text_types(struct expansion *e)
{
	return variable_add(e, "text/plain text/css text/csv text/javascript text/xml "
			       "text/markdown text/calendar text/vtt "
			       "application/javascript application/json application/ld+json "
			       "application/manifest+json "
			       "application/xml application/xhtml+xml application/rss+xml "
			       "application/atom+xml application/wasm image/svg+xml");
}

static bool read_blocking(struct expansion *e)
{
	return !cluster_has_blocks(e->cluster) || variable_add(e, "");
}

static bool read_blocking_sites(struct expansion *e)
{
	return variable_add_all_sites(e, site_has_blocks);
}

#define AT(member) offsetof(struct blocks, member)
const struct variable nginx_variables[] = {
	{"nginx", OF_CLUSTER, FORM_LIST, .read = read_service},
	{"access-logs", OF_CLUSTER, FORM_LIST, .read = read_service},
	{"share-owners", OF_CLUSTER, FORM_LIST, .read = read_service},
	{"direct", OF_CLUSTER, FORM_LIST, .read = read_switch},
	{"direct.balancer", OF_CLUSTER, FORM_LIST, .read = read_direct_balancer},
	{"direct.sites", OF_CLUSTER, FORM_LIST, .read = read_direct_sites},
	{"direct.leases6", OF_CLUSTER, FORM_LIST, .read = read_direct_addresses},
	{"front", OF_CLUSTER, FORM_LIST, .read = read_switch},
	{"client-connections", OF_CLUSTER, FORM_LIST, .read = read_client_connections},
	{"front.stream", OF_CLUSTER, FORM_LIST, .read = read_stream},
	{"front.inner-ports", OF_CLUSTER, FORM_LIST, .read = read_inner_ports},
	{"front.http-port", OF_CLUSTER, FORM_VALUE, .read = read_http_port},
	{"front.https-port", OF_CLUSTER, FORM_VALUE, .read = read_https_port},
	{"front.listen6", OF_CLUSTER, FORM_LIST, .read = read_http_addresses},
	{"front.sites", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"front.passwords", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"front.hosts", OF_CLUSTER, FORM_LIST, .read = read_hosts},
	{"front.wildcards", OF_CLUSTER, FORM_LIST, .read = read_hosts},
	{"front.by-address", OF_CLUSTER, FORM_VALUE, .read = read_default},
	{"front.default", OF_CLUSTER, FORM_VALUE, .read = read_default},
	{"front.post-sizes", OF_CLUSTER, FORM_LIST, .read = read_post_sizes},
	{"front.port-groups", OF_CLUSTER, FORM_LIST, .read = read_port_groups},
	{"front.backends", OF_CLUSTER, FORM_LIST, .read = read_backends},
	{"front.text-types", OF_CLUSTER, FORM_VALUE, .read = read_text_types},
	{"front.workers", OF_CLUSTER, FORM_VALUE, .read = read_workers},
	{"front.connections", OF_CLUSTER, FORM_VALUE, .read = read_connections},
	{"front.requests", OF_CLUSTER, FORM_VALUE, .read = read_requests},
	{"front.memory", OF_CLUSTER, FORM_VALUE, .read = read_memory},
	{"front.busy", OF_CLUSTER, FORM_VALUE, .read = read_threshold},
	{"front.crowded", OF_CLUSTER, FORM_VALUE, .read = read_threshold},
	{"front.request-limits", OF_CLUSTER, FORM_LIST, .read = read_request_limits},
	{"blocking", OF_CLUSTER, FORM_LIST, .read = read_blocking},
	{"block", OF_CLUSTER, FORM_WORDS, .at = AT(networks)},
	{"block-agent", OF_CLUSTER, FORM_WORDS, .at = AT(agents)},
	{"block-query", OF_CLUSTER, FORM_WORDS, .at = AT(queries)},
	{"sites.blocking", OF_CLUSTER, FORM_LIST, .read = read_blocking_sites},
	{"share.block", OF_SITE, FORM_WORDS, .at = AT(networks)},
	{"share.block-agent", OF_SITE, FORM_WORDS, .at = AT(agents)},
	{"share.block-query", OF_SITE, FORM_WORDS, .at = AT(queries)},
	{"share.request-limit", OF_SITE, FORM_VALUE, .read = read_request_limit},
	{"share.version", OF_SITE, FORM_VALUE, .read = read_version},
	{0},
};
