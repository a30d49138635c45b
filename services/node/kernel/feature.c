#include "services/node/kernel/feature.h"

static const struct worker workers[] = {
	{"kernel", kernel_worker},
	{0},
};

const struct feature kernel_feature = {
	.workers = workers,
};
