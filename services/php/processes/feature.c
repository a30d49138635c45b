#include "services/php/processes/feature.h"

#include "src/cli/verbs.h"

/* Command lines can have passwords, so this is for admins. */
static const struct verb verbs[] = {
	{"ps", cmd_ps, "SITE", "list a site's processes", .role = VERB_ADMIN},
	{0},
};

static const struct worker workers[] = {
	{"runaways", runaways_worker},
	{0},
};

const struct feature processes_feature = {.verbs = verbs, .workers = workers};
