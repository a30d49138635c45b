#include "services/lighttpd/feature.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/clusterfile/sections.h"

static const struct web_settings top_defaults = {.balance = "least-connection"};
/* 500 is a quarter of lighttpd's connections. */
static const struct web_site site_defaults = {
	.root = "", .requests = 500, .login_limit = "30/300000"};

struct host {
	const char *name;
	size_t share;
};

static int by_name(const void *a, const void *b)
{
	const struct host *one = a, *other = b;
	int order = strcmp(one->name, other->name);

	return order ? order : (one->share > other->share) - (one->share < other->share);
}

/* Each host name is one site's. */
static void check_names(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	size_t count = 0, most = cluster->share_count;

	for (size_t i = 0; i < cluster->share_count; i++)
		most += web_site(&cluster->share[i])->names.count +
			web_site(&cluster->share[i])->redirects.count / 2;
	struct host *host = arena_alloc(parser->arena, (most + 1) * sizeof(*host));
	if (!host) {
		config_report_add(parser->report, parser->file, 0, "out of memory");
		return;
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *entry = &cluster->share[i];
		const struct web_site *web = web_site(entry);

		host[count++] = (struct host){entry->host, i};
		for (size_t k = 0; k < web->names.count; k++)
			host[count++] = (struct host){web->names.word[k], i};
		for (size_t k = 0; k < web->redirects.count; k += 2)
			if (web->redirects.word[k][0] != '/')
				host[count++] = (struct host){web->redirects.word[k], i};
	}
	qsort(host, count, sizeof(*host), by_name);
	for (size_t i = 1; i < count; i++)
		if (strcmp(host[i].name, host[i - 1].name) == 0)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][host[i].share],
					  "site: found host name %s, as of site %s, expected each "
					  "host name once",
					  host[i].name, cluster->share[host[i - 1].share].name);
}

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		struct web_site *web = web_site(&cluster->share[i]);
		web->front_controller |= web->front_controllers.count > 0;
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
	{"passwords", passwords_worker},
	{"spool", spool_worker},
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
