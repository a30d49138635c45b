#include "services/vm/feature.h"

static const struct worker workers[] = {
	{"vm", vm_worker},
	{0},
};

const struct feature vm_feature = {
	.workers = workers,
};
