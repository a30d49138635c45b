#include "services/node/check/feature.h"

static const struct worker workers[] = {
	{"check", check_worker},
	{0},
};

const struct feature check_feature = {
	.workers = workers,
};
