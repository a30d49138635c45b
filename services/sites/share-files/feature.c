#include "services/sites/share-files/feature.h"

#include "services/sites/share-files/removed.h"
#include "src/cli/verbs.h"
#include "src/syntax/keys.h"

#define AT(member) offsetof(struct files_site, member)
static const struct key keys[] = {
	{"seed", "none",
	 "directory of the data image that is copied into the site when the site is created", 0,
	 KIND_PATH, .at = AT(seed)},
	{0},
};
#undef AT

static const struct verb verbs[] = {
	{"fill", cmd_fill, "SITE[/PATH] [FILE|DIR] [--replace] [--link=NAME]",
	 "copy files into a site", .role = VERB_ADMIN, .node = "data", .service = "share-files",
	 .spread = VERB_ONCE},
	{0},
};

static const struct worker workers[] = {
	{"old-sessions", old_sessions_worker},
	{"share-dirs", share_dirs_worker},
	{"share-files", share_files_worker},
	{"share-owner", share_owner_worker},
	{"share-owners", share_owners_worker},
	{"site-folders", site_folders_worker},
	{0},
};

const struct feature share_files_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct files_site)},
	.warn_of_change = removed_sites_warn,
	.verbs = verbs,
	.workers = workers,
};
