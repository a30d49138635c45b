#include "services/php/access-log/feature.h"

static const struct worker workers[] = {
	{"access-log", access_log_worker},
	{"access-log-store", access_log_store_worker},
	{"access-logs", access_logs_worker},
	{0},
};

const struct feature access_log_feature = {.workers = workers};
