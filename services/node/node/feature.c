#include "services/node/node/feature.h"

#include "src/gossip/gossip.h"
#include "src/log/log_process.h"

static const struct worker workers[] = {
	{"gossip", gossip_worker}, {"log", log_worker},		{"memory", memory_worker},
	{"module", module_worker}, {"network", network_worker}, {0},
};

const struct feature node_feature = {
	.workers = workers,
};
