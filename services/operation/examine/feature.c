#include "services/operation/examine/feature.h"

#include "src/cli/verbs.h"

/* These rows continue those of the feature before this one in supervisor.c. */
static const struct verb verbs[] = {
	{"files", cmd_files_list, "list SITE [PATH] [--since=TIME]",
	 "list a site's files, or the changed ones", .role = VERB_ADMIN, .node = "data",
	 .service = "share-files"},
	{"files", cmd_files_cat, "cat SITE PATH", "print a file of a site", .role = VERB_ADMIN,
	 .node = "data", .service = "share-files"},
	{"files", cmd_files_tar, "tar SITE [PATH|--listed]",
	 "print a tar archive of a site's files", .role = VERB_ADMIN, .node = "data",
	 .service = "share-files", .spread = VERB_ONCE},
	{0},
};

const struct feature examine_feature = {.verbs = verbs};
