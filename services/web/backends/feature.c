#include "services/web/backends/feature.h"

static const struct worker workers[] = {
	{"backends", backends_worker},
	{"pause", pause_worker},
	{0},
};

const struct feature backends_feature = {
	.workers = workers,
};
