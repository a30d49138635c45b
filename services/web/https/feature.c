#include "services/web/https/feature.h"

static const struct worker workers[] = {
	{"https", https_worker},
	{0},
};

const struct feature https_feature = {
	.workers = workers,
};
