#include "services/php/php-cgi/feature.h"

#include "services/php/php-cgi/workers.h"
#include "src/cli/verbs.h"

static const struct php_site defaults = {
	.memory_bytes = PAGE_MEMORY_DEFAULT, .processes = 512, .upload_bytes = 64 << 20};

static const struct verb verbs[] = {
	{"fcgi", cmd_fcgi, "ADDRESS:PORT SCRIPT [QUERY]", "send a request directly to a php node"},
	{"run", cmd_run, "SITE php [ARGUMENT...]", "run PHP in a site's sandbox"},
	{0},
};

static const struct worker workers[] = {
	{"access-log", access_log_worker},
	{"access-logs", access_logs_worker},
	{"warm-up", warm_up_worker},
	{"cron", cron_worker},
	{"command", command_worker},
	{"old-logs", old_logs_worker},
	{"site-limits", site_limits_worker},
	{"php-versions", php_versions_worker},
	{0},
};

const struct feature php_cgi_feature = {
	.keys[KEYS_TOP] = {php_top_keys, sizeof(struct php_cluster)},
	.keys[KEYS_SITE] = {php_keys, sizeof(struct php_site), &defaults},
	.resolve = php_resolve,
	.warn = php_warn,
	.variables = php_variables,
	.verbs = verbs,
	.workers = workers,
};
