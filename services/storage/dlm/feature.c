#include "services/storage/dlm/feature.h"

static const struct worker workers[] = {
	{"dlm", dlm_worker},
	{"dlm-watchdog", dlm_watchdog_worker},
	{0},
};

const struct feature dlm_feature = {
	.workers = workers,
};
