#include "services/operation/agent/feature.h"

static const struct worker workers[] = {
	{"agent", agent_worker},
	{0},
};

const struct feature agent_feature = {
	.workers = workers,
};
