#include "services/web/access-log/feature.h"

#include "src/cli/verbs.h"
#include "src/clusterfile/variables.h"

/* The store admits only web nodes, and a cluster need not have one. */
static bool read_store(struct expansion *e)
{
	return !cluster_has_role(e->cluster, "web") || variable_add(e, e->name);
}

static const struct variable variables[] = {
	{"access-log-store", OF_CLUSTER, FORM_LIST, .read = read_store},
	{0},
};

static const struct verb verbs[] = {
	{"access-log", cmd_access_log, "SITE [--since=TIME] [--grep=PATTERN]",
	 "show the requests to a site", .role = VERB_READ, .node = "data",
	 .service = "access-log-store"},
	{0},
};

static const struct worker workers[] = {
	{"access-log", access_log_worker},
	{"access-log-store", access_log_store_worker},
	{"access-logs", access_logs_worker},
	{0},
};

const struct feature access_log_feature = {
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
