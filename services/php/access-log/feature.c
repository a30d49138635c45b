#include "services/php/access-log/feature.h"

#include "src/cli/verbs.h"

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

const struct feature access_log_feature = {.verbs = verbs, .workers = workers};
