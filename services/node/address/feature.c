#include "services/node/address/feature.h"

static const struct worker workers[] = {
	{"address", address_worker},
	{"visitors", visitors_worker},
	{0},
};

const struct feature address_feature = {
	.workers = workers,
};
