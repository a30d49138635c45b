#include "services/operation/dashboard/feature.h"

#include <string.h>

#include "services/web/lighttpd/feature.h"
#include "services/operation/monitor/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

static bool set_dashboard(struct parser *parser, const struct place *place, const char *value)
{
	return value_bool(place, value, &web_site(parser_site(parser))->dashboard);
}

static const struct key site_keys[] = {
	{"dashboard", "`no`",
	 "`yes`: the site shows the cluster's status page instead of its files; needs a `password` "
	 "for `/`",
	 .set = set_dashboard},
	{0},
};

static bool shows_dashboard(const struct cluster_share *site)
{
	return web_site(site)->dashboard;
}

static void resolve(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++) {
		const struct web_site *web = web_site(&parser->cluster->share[i]);
		bool guarded = false;
		for (size_t k = 0; k < web->passwords.count; k += 2)
			guarded |= !*web->passwords.word[k] ||
				   strcmp(web->passwords.word[k], "/") == 0;
		if (web->dashboard && !guarded)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "dashboard: found no password for the whole site, "
					  "expected \"password = / /.htpasswd\"");
		monitor_settings(parser->cluster)->web_collects |= web->dashboard;
	}
}

static bool read_service(struct expansion *e)
{
	return !cluster_any_site(e->cluster, shows_dashboard) || variable_add(e, "dashboard");
}

static const struct variable variables[] = {
	{"dashboard", OF_CLUSTER, FORM_LIST, .read = read_service},
	{0},
};

static const struct verb verbs[] = {
	{"dashboard", cmd_dashboard, "[--follow]", "show the status page", .role = VERB_READ},
	{"diagram", cmd_diagram, "", "print a picture of the cluster, as SVG", .role = VERB_READ,
	 .node = "any"},
	{0},
};

static const struct worker workers[] = {
	{"dashboard", dashboard_worker},
	{0},
};

const struct feature dashboard_feature = {
	.keys[KEYS_SITE] = {site_keys, 0, NULL},
	.resolve = resolve,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
