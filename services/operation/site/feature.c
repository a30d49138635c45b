#include "services/operation/site/feature.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "services/operation/site/host_names.h"
#include "services/operation/site/site_edit.h"
#include "src/cli/commands.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

/* Why a site's section would not take these keys, or NULL. */
static const char *find_mistake(const struct place *place, const struct words *settings)
{
	static struct config_report report;
	int lines[TABLE_KEYS_MAX] = {0};
	char key[64], label[sizeof(key) + 16];

	for (size_t i = 0; i < settings->count; i++) {
		const char *setting = settings->word[i];
		snprintf(key, sizeof(key), "%.*s", (int)strcspn(setting, " ="), setting);
		key_spell(key);
		snprintf(label, sizeof(label), "%s: %s", place->key, key);
		const struct line line = {.kind = LINE_PAIR, .number = place->line, .key = key};
		if (!key_find(section_keys(SECTION_SHARE), &line,
			      &(struct place){&report, place->file, place->line, label}, " in site",
			      lines))
			return report.latest;
	}
	return NULL;
}

static bool set_new_site(struct parser *parser, const struct place *place, const char *value)
{
	struct site_settings *settings = site_settings(parser->cluster);
	struct words words;

	if (strcasecmp(value, "none") == 0 || word_is_no(value))
		return true;
	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		if (!site_edit_may_be_usual(words.word[i]))
			return place_expected(place, words.word[i],
					      "KEY=VALUE of a site, but not address, user or port");
		if (!cluster_add_word(parser, place, &settings->new_site, words.word[i]))
			return false;
	}
	const char *mistake = settings->mistake ? NULL : find_mistake(place, &settings->new_site);
	if (mistake &&
	    !(settings->mistake = arena_strndup(parser->arena, mistake, strlen(mistake))))
		return place_wrong(place, "out of memory");
	return true;
}

/* Every new site obeys its .htaccess files, unless `new-site` has that key itself. */
static void resolve(struct parser *parser)
{
	struct words *usual = &site_settings(parser->cluster)->new_site;

	if (!site_edit_has_key(usual, "htaccess") &&
	    !words_add(parser->arena, usual, "htaccess=yes"))
		config_report_add(parser->report, parser->file, 0, "out of memory");
}

static void warn(const struct cluster *cluster, struct config_report *warnings)
{
	host_names_warn(cluster, warnings);
	if (site_settings(cluster)->mistake)
		config_report_add(warnings, "`site add` will fail", 0, "%s",
				  site_settings(cluster)->mistake);
}

static bool are_equal(const struct words *a, const struct words *b)
{
	for (size_t i = 0; a->count == b->count && i < a->count; i++)
		if (strcmp(a->word[i], b->word[i]) != 0)
			return false;
	return a->count == b->count;
}

/* A mistake that the cluster has already must not block other changes, such as a restore's. */
static const char *refuse_change(const struct cluster *old, const struct cluster *new, bool force)
{
	static char why[CONFIG_FINDING_BYTES];
	const struct site_settings *settings = site_settings(new);

	if (!settings->mistake ||
	    (old && are_equal(&site_settings(old)->new_site, &settings->new_site)))
		return force ? NULL : host_names_new_clash(old, new);
	snprintf(why, sizeof(why), "%s", settings->mistake);
	return why;
}

static const struct key top_keys[] = {
	{"new-site", "`none`",
	 "settings that `site add` writes beside `htaccess=yes`, such as `quota=5G database=yes`",
	 REPEATS | COMMAS, .set = set_new_site},
	{0},
};

static const struct verb verbs[] = {
	{"site", cmd_site, "list", "list the sites", .role = VERB_READ, .node = "any"},
	{"site", cmd_site, "list --problems", "list each problem of each site", .role = VERB_LOCAL},
	{"site", cmd_client, "show SITE", "show a site's state and its problems",
	 .role = VERB_LOCAL},
	{"site", cmd_site_name, "name HOST", "print a host name in its ASCII form",
	 .role = VERB_LOCAL},
	{"site", cmd_site, "add NAME [KEY=VALUE...] [--old-data] [--yes] [--force]",
	 "add a site with a free user and address", .role = VERB_ADMIN, .node = "operator",
	 .service = "settings-store"},
	{"site", cmd_site, "set SITE KEY=VALUE... [--yes] [--force]",
	 "change keys of a site; KEY= removes one", .role = VERB_ADMIN, .node = "operator",
	 .service = "settings-store"},
	{"site", cmd_client, "import SOURCE... [KEY=VALUE...] [--replace] [--force] [--yes]",
	 "move in cPanel archives, or USER@HOST:PATH", .role = VERB_LOCAL},
	{"site", cmd_client, "export SITE", "print an archive for `site import`",
	 .role = VERB_LOCAL},
	{"site", cmd_client, "move SITE... --to=CLUSTER [--via=ADDRESS] [--force] [--yes]",
	 "move running sites to another cluster", .role = VERB_LOCAL},
	{"site", cmd_site, "remove SITE [--yes]", "remove a site, and keep its files",
	 .role = VERB_ADMIN, .node = "operator", .service = "settings-store"},
	{"site", cmd_site, "rename SITE NAME [--yes] [--force]",
	 "change the main host name of a site", .role = VERB_ADMIN, .node = "operator",
	 .service = "settings-store"},
	{0},
};

static const struct worker workers[] = {
	{"arrivals", arrivals_worker},
	{0},
};

const struct feature site_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct site_settings), NULL},
	.resolve = resolve,
	.warn = warn,
	.refuse_change = refuse_change,
	.warn_of_change = host_names_warn_of_change,
	.verbs = verbs,
	.workers = workers,
};
