#include "services/operation/updates/feature.h"

#include <string.h>

#include "services/operation/notify/feature.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

struct updates_settings {
	struct words archive;
	bool enabled;
};

static bool set_archive(struct parser *parser, const struct place *place, const char *value)
{
	struct updates_settings *settings =
		feature_settings(&updates_feature, KEYS_TOP, parser->cluster->settings);

	if (strcmp(value, "none") == 0)
		return true;
	if (!notify_is_url(value))
		return place_expected(place, value, "an http or https URL, or none");
	settings->enabled = true;
	return cluster_add_word(parser, place, &settings->archive, value);
}

static const struct key top_keys[] = {
	{"updates", "none",
	 "URL of Debian's security archive, with which each node compares its image daily",
	 .set = set_archive},
	{0},
};

#define AT(member) offsetof(struct updates_settings, member)
static const struct variable variables[] = {
	{"updates", OF_CLUSTER, FORM_MAYBE, .at = AT(enabled), .text = "updates"},
	{"updates.archive", OF_CLUSTER, FORM_WORDS, .at = AT(archive)},
	{0},
};

static const struct worker workers[] = {
	{"updates", updates_worker},
	{0},
};

const struct feature updates_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct updates_settings), NULL},
	.variables = variables,
	.workers = workers,
};
