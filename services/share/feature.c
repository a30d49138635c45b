#include "services/share/feature.h"

static const struct worker workers[] = {
	{"cachefiles", cachefiles_worker},
	{"share", share_worker},
	{0},
};

const struct feature share_feature = {
	.workers = workers,
};
