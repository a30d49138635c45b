#include "services/operation/settings/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"apply", cmd_apply, "FILE|DIR|- [--old-data] [--yes] [--force]",
	 "change the configuration of all nodes", .role = VERB_ADMIN, .node = "operator",
	 .service = "settings-store"},
	{"apply", cmd_apply, "--back [--yes] [--force]", "undo your last apply", .role = VERB_ADMIN,
	 .node = "operator", .service = "settings-store"},
	{0},
};

static const struct worker workers[] = {
	{"settings", settings_worker},
	{0},
};

const struct feature settings_feature = {
	.verbs = verbs,
	.workers = workers,
};
