/* The variables of the web server's templates. */
#include <arpa/inet.h>
#include <string.h>
#include <sys/param.h>

#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/rules.h"
#include "services/web/lighttpd/site.h"
#include "src/clusterfile/variables.h"

static bool has_passwords(const struct cluster_share *site)
{
	return web_site(site)->passwords.count > 0;
}

static bool read_password_service(struct expansion *e)
{
	return !cluster_any_site(e->cluster, has_passwords) || variable_add(e, "passwords");
}

/* The site's host names, without wildcards. */
static bool read_names(struct expansion *e)
{
	const struct words *names = &web_site(e->site)->names;
	bool good = variable_add(e, e->site->host) && variable_printf(e, "www.%s", e->site->host);

	for (size_t i = 0; good && i < names->count; i++)
		good = names->word[i][0] == '*' || variable_add(e, names->word[i]);
	return good;
}

static bool read_hosts(struct expansion *e)
{
	return variable_add(e, site_hosts(e->arena, e->cluster, e->site));
}

static bool read_only_hosts(struct expansion *e)
{
	return e->site != &e->cluster->share[0] ||
	       web_settings(e->cluster)->unknown_hosts == UNKNOWN_FIRST_SITE ||
	       variable_add(e, site_own_hosts(e->arena, e->cluster, e->site));
}

static bool read_moved_hosts(struct expansion *e)
{
	const struct words *redirects = &web_site(e->site)->redirects;
	bool good = true;

	for (size_t i = 0; good && i < redirects->count; i += 2)
		good = redirects->word[i][0] == '/' || variable_add(e, redirects->word[i]);
	return good;
}

static bool read_password_files(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; good && i < web_site(e->site)->passwords.count; i += 2)
		good = variable_add(e, site_password(e->arena, e->site, i));
	return good;
}

static bool read_rules(struct expansion *e)
{
	return variable_add(e, site_rules(e->arena, e->cluster, e->site));
}

static bool read_client_requests(struct expansion *e)
{
	const uint32_t most = web_settings(e->cluster)->client_requests;

	return most == 0 || variable_add_number(e, most);
}

static bool add_source(struct arena *arena, struct words *sources, struct in_addr address)
{
	char *text = arena_printf(arena, "%s", inet_ntoa(address));
	bool known = address.s_addr == 0;

	for (size_t i = 0; text && i < sources->count; i++)
		known |= strcmp(sources->word[i], text) == 0;
	return text && (known || words_add(arena, sources, text));
}

/* A request to a public web address leaves the tunnel, and comes from the node's endpoint. */
bool web_php_sources(struct arena *arena, const struct cluster *cluster, struct words *sources)
{
	bool good = true;

	for (size_t i = 0; good && i < cluster->node_count; i++)
		if (strcmp(cluster->node[i].role, "php") == 0)
			good = add_source(arena, sources, cluster->node[i].address.address) &&
			       add_source(arena, sources, cluster->node[i].endpoint);
	return good;
}

static bool read_php_sources(struct expansion *e)
{
	return web_php_sources(e->arena, e->cluster, e->words) || variable_add(e, NULL);
}

/* served.lua has the same factor. nginx refuses a limit above 16 bits. */
static bool read_php_node_requests(struct expansion *e)
{
	return variable_add_number(e,
				   MIN(2 * web_settings(e->cluster)->client_requests, UINT16_MAX));
}

const struct variable web_variables[] = {
	{"trusted-proxies", OF_CLUSTER, FORM_WORDS, .at = offsetof(struct web_settings, proxies)},
	{"client-requests", OF_CLUSTER, FORM_LIST, .read = read_client_requests},
	{"php-node-requests", OF_CLUSTER, FORM_VALUE, .read = read_php_node_requests},
	{"php-sources", OF_CLUSTER, FORM_LIST, .read = read_php_sources},
	{"passwords", OF_CLUSTER, FORM_LIST, .read = read_password_service},
	{"share.root", OF_SITE, FORM_TEXT, .at = offsetof(struct web_site, root)},
	{"share.balance", OF_SITE, FORM_TEXT, .at = offsetof(struct web_site, balance)},
	{"share.names", OF_SITE, FORM_LIST, .read = read_names},
	{"share.hosts", OF_SITE, FORM_VALUE, .read = read_hosts},
	{"share.only-hosts", OF_SITE, FORM_LIST, .read = read_only_hosts},
	{"share.moved-hosts", OF_SITE, FORM_LIST, .read = read_moved_hosts},
	{"share.password-files", OF_SITE, FORM_LIST, .read = read_password_files},
	{"share.rules", OF_SITE, FORM_VALUE, .read = read_rules},
	{0},
};
