#include "services/web/lighttpd/feature.h"

#include <stdio.h>
#include <string.h>
#include <search.h>

#include "src/clusterfile/sections.h"

static const struct web_settings top_defaults = {.balance = "least-connection"};
/* 500 is a quarter of lighttpd's connections. */
static const struct web_site site_defaults = {
	.root = "", .requests = 500, .login_limit = LOGIN_LIMIT_DEFAULT};

struct site_place web_site_place(const struct cluster_share *site)
{
	const bool rests = site_can_rest(site);
	struct site_place place;

	snprintf(place.mount, sizeof(place.mount), "%s%s", rests ? SITES_AT : "",
		 rests ? site->address->name : site->name);
	snprintf(place.path, sizeof(place.path), "%s%s%s", rests ? place.mount : "",
		 rests ? "/" : "", site->name);
	return place;
}

static void claim_host(struct parser *parser, struct hsearch_data *hosts,
		       struct cluster_share *site, const char *host)
{
	ENTRY *found = NULL;

	if (!hsearch_r((ENTRY){(char *)(uintptr_t)host, NULL}, ENTER, &found, hosts))
		config_report_add(parser->report, parser->file, 0, "out of memory");
	else if (found->data)
		config_report_add(
			parser->report, parser->file,
			parser->entry_line[SECTION_SHARE][site - parser->cluster->share],
			"site: found host name %s, as of site %s, expected each host name once",
			host, (char *)found->data);
	else
		found->data = site->name;
}

/* Each host name is one site's. */
static void check_names(struct parser *parser)
{
	struct cluster_share *const first = parser->cluster->share,
				    *const end = first + parser->cluster->share_count;
	struct hsearch_data hosts = {0};
	char www[4 + SITE_HOST_MAX + 1] = "www.";
	size_t most = 1;

	for (struct cluster_share *site = first; site < end; site++)
		most += 1 + web_site(site)->names.count + web_site(site)->redirects.count / 2;
	if (!hcreate_r(2 * most, &hosts)) {
		config_report_add(parser->report, parser->file, 0, "out of memory");
		return;
	}
	for (struct cluster_share *site = first; site < end; site++) {
		const struct web_site *web = web_site(site);
		claim_host(parser, &hosts, site, site->host);
		for (size_t k = 0; k < web->names.count; k++)
			claim_host(parser, &hosts, site, web->names.word[k]);
		for (size_t k = 0; k < web->redirects.count; k += 2)
			if (web->redirects.word[k][0] != '/')
				claim_host(parser, &hosts, site, web->redirects.word[k]);
	}
	for (struct cluster_share *site = first; site < end; site++) {
		memcpy(www + 4, site->host, strlen(site->host) + 1);
		web_site(site)->www_taken =
			hsearch_r((ENTRY){www, NULL}, FIND, &(ENTRY *){NULL}, &hosts);
	}
	hdestroy_r(&hosts);
}

static void add_name_of_root(struct parser *parser, const struct cluster_share *site,
			     const char *rule)
{
	struct words *names = &web_site(site)->names;
	char *name = arena_strndup(parser->arena, rule, strcspn(rule, "/"));
	bool known = name && strcmp(name, site->host) == 0;

	for (size_t i = 0; name && i < names->count; i++)
		known |= strcmp(names->word[i], name) == 0;
	if (!known && (!name || !words_add(parser->arena, names, name)))
		config_report_add(parser->report, parser->file, 0, "out of memory");
}

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		struct web_site *web = web_site(&cluster->share[i]);
		web->front_controller |= web->front_controllers.count > 0;
		for (size_t k = 0; k < web->host_roots.count; k++)
			add_name_of_root(parser, &cluster->share[i], web->host_roots.word[k]);
		if (!web->balance)
			web->balance = web_settings(cluster)->balance;
	}
	web_site(cluster->certificates)->balance = web_settings(cluster)->balance;
	web_site(cluster->ssh)->balance = web_settings(cluster)->balance;
	check_names(parser);
}

/* closed = "/a /b" is one path, and guards neither. */
static void warn_of_quoted_list(struct config_report *warnings, const struct cluster_share *site,
				const struct words *patterns)
{
	char what[sizeof("site ") + NAME_BYTES];

	snprintf(what, sizeof(what), "site %s", site->name);
	for (size_t i = 0; i < patterns->count; i++)
		if (strstr(patterns->word[i], " /") || strstr(patterns->word[i], " *"))
			config_report_add(
				warnings, what, 0,
				"\"%s\" is one path. Leave out the quotes if it is a list",
				patterns->word[i]);
}

static void warn(const struct cluster *cluster, struct config_report *warnings)
{
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		warn_of_quoted_list(warnings, site, &web_site(site)->closed);
		warn_of_quoted_list(warnings, site, &web_site(site)->no_php);
	}
}

static const struct worker workers[] = {
	{"one-address", one_address_worker},
	{"passwords", passwords_worker},
	{"spool", spool_worker},
	{"web-limits", web_limits_worker},
	{0},
};

const struct feature lighttpd_feature = {
	.keys[KEYS_TOP] = {web_top_keys, sizeof(struct web_settings), &top_defaults},
	.keys[KEYS_SITE] = {web_site_keys, sizeof(struct web_site), &site_defaults},
	.resolve = resolve,
	.warn = warn,
	.variables = web_variables,
	.workers = workers,
};
