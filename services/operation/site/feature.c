#include "services/operation/site/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"site", cmd_site, "list", "list the sites", .role = VERB_READ, .node = "any"},
	{"site", cmd_site, "add NAME [KEY=VALUE...] [--yes]",
	 "add a site with a free user and address", .role = VERB_ADMIN, .node = "operator",
	 .service = "settings-store"},
	{"site", cmd_site, "remove SITE [--yes]", "remove a site, and keep its files",
	 .role = VERB_ADMIN, .node = "operator", .service = "settings-store"},
	{"site", cmd_site, "rename SITE NAME [--yes]", "change the main host name of a site",
	 .role = VERB_ADMIN, .node = "operator", .service = "settings-store"},
	{0},
};

const struct feature site_feature = {.verbs = verbs};
