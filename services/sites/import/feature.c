#include "services/sites/import/feature.h"

#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"import", cmd_import, "FILE", "translate a systemd unit", .role = VERB_ADMIN},
	{0},
};

const struct feature import_feature = {
	.verbs = verbs,
};
