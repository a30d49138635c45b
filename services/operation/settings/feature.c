#include "services/operation/settings/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"apply", cmd_apply, "FILE|DIR|- [--yes] [--force]",
	 "change the configuration of all nodes"},
	{"apply", cmd_apply, "--back [--yes]", "undo the last apply"},
	{"config", cmd_config, "[FILE]", "print the current cluster file"},
	{"site", cmd_site, "list", "list the sites"},
	{"site", cmd_site, "add NAME [KEY=VALUE...] [--yes]",
	 "add a site with a free user and address"},
	{"site", cmd_site, "remove SITE [--yes]", "remove a site, and keep its files"},
	{"site", cmd_site, "rename SITE NAME [--yes]", "change the main host name of a site"},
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
