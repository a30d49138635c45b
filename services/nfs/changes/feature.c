#include "services/nfs/changes/feature.h"

static const struct worker workers[] = {
	{"changes", changes_worker},
	{0},
};

const struct feature changes_feature = {
	.workers = workers,
};
