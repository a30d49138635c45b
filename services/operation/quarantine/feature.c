#include "services/operation/quarantine/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"suspend", cmd_suspend, "SITE [--yes]", "take a site offline", .role = VERB_ADMIN,
	 .node = "operator", .service = "settings-store"},
	{"resume", cmd_resume, "SITE [--yes]", "serve a suspended site again", .role = VERB_ADMIN,
	 .node = "operator", .service = "settings-store"},
	{0},
};

static const struct worker workers[] = {
	{"quarantine", quarantine_worker},
	{0},
};

const struct feature quarantine_feature = {
	.verbs = verbs,
	.workers = workers,
};
