#include "services/storage/scrub/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"scrub", cmd_scrub, "", "list the damaged files", .role = VERB_READ, .node = "data",
	 .service = "scrub"},
	{"scrub", cmd_scrub, "now SITE", "check all files of a site", .role = VERB_OPERATE,
	 .node = "data", .service = "scrub", .spread = VERB_ONCE},
	{"scrub", cmd_scrub, "remove SITE [--yes]", "remove the damaged files of a site",
	 .role = VERB_ADMIN, .node = "data", .service = "scrub"},
	{0},
};

static const struct worker workers[] = {
	{"scrub", scrub_worker},
	{0},
};

const struct feature scrub_feature = {
	.verbs = verbs,
	.workers = workers,
};
