#include "services/operation/site/feature.h"

#include "services/operation/site/site_edit.h"
#include "src/cli/verbs.h"
#include "src/syntax/keys.h"

static bool is_setting(const struct place *place, const char *word)
{
	return site_edit_may_be_usual(word) ||
	       place_expected(place, word, "KEY=VALUE of a site, but not address, user or port");
}

static const struct key top_keys[] = {
	{"new-site", "`none`", "settings that `site add` writes, such as `quota=5G database=yes`",
	 REPEATS, .at = offsetof(struct site_settings, new_site), .none = "none",
	 .each = is_setting},
	{0},
};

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

const struct feature site_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct site_settings), NULL},
	.verbs = verbs,
};
