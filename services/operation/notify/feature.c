#include "services/operation/notify/feature.h"

#include <string.h>

#include "services/sites/mail/feature.h"
#include "services/operation/monitor/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/mail.h"

/* RFC 3986. None of them ends a string in curl's configuration. */
#define URL_LETTERS ALPHANUMERIC "-._~:/?#[]@!$&'()*+,;=%"

bool notify_is_url(const char *target)
{
	const size_t scheme = strncmp(target, "https://", 8) == 0  ? 8
			      : strncmp(target, "http://", 7) == 0 ? 7
								   : 0;

	return scheme && target[scheme] && !target[strspn(target, URL_LETTERS)];
}

static bool set_targets(struct parser *parser, const struct place *place, const char *value)
{
	struct notify_settings *settings = notify_settings(parser->cluster);
	struct words words;

	const bool is_none = strcasecmp(value, "none") == 0;
	if (is_none ? settings->targets.count > 0 : settings->declined)
		return place_wrong(place, "found \"none\" and a recipient, expected one of them");
	settings->declined = is_none;
	if (is_none)
		return true;
	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		char *word = words.word[i];
		if (*word && word[strlen(word) - 1] == ',')
			word[strlen(word) - 1] = '\0';
		if (!notify_is_url(word) && !mail_address_is_good(word))
			return place_expected(place, word,
					      "an e-mail address, or an http or https URL");
		if (settings->targets.count == NOTIFY_TARGETS_MAX)
			return place_wrong(place, "found more than %d", NOTIFY_TARGETS_MAX);
		if (!notify_is_url(word))
			settings->mail_line = place->line;
		if (!cluster_add_word(parser, place, &settings->targets, word))
			return false;
	}
	return true;
}

static bool set_heartbeat(struct parser *parser, const struct place *place, const char *value)
{
	notify_settings(parser->cluster)->heartbeat = value;
	return notify_is_url(value) || place_expected(place, value, "an http or https URL");
}

#define AT(member) offsetof(struct notify_settings, member)
static const struct key top_keys[] = {
	{"notify", "none",
	 "e-mail addresses and webhook URLs that are told of each problem and of its end; `none` "
	 "declines that",
	 REPEATS, .set = set_targets},
	{"notify-sender", "the recipient", "sender of the mail for `notify`", 0, KIND_MAIL,
	 .at = AT(from)},
	{"heartbeat", "none",
	 "URL that the cluster requests each minute while all its addresses are served",
	 .set = set_heartbeat},
	{0},
};

static void resolve(struct parser *parser)
{
	struct notify_settings *settings = notify_settings(parser->cluster);

	settings->enabled = settings->targets.count > 0 || settings->heartbeat;
	monitor_settings(parser->cluster)->web_collects |= settings->enabled;
	if (settings->mail_line && !mail_relay(parser->cluster)->url)
		config_report_add(
			parser->report, parser->file, settings->mail_line,
			"notify: found an e-mail address, expected a key \"mail-relay\" too");
}

static const struct variable variables[] = {
	{"notify", OF_CLUSTER, FORM_MAYBE, .at = AT(enabled), .text = "notify"},
	{0},
};

static const struct verb verbs[] = {
	{"notify", cmd_notify, "test", "send a test message to each recipient",
	 .role = VERB_OPERATE, .node = "data"},
	{0},
};

static const struct worker workers[] = {
	{"notify", notify_worker},
	{0},
};

static const char *lacks(const struct cluster *cluster)
{
	const struct notify_settings *settings = notify_settings(cluster);

	return settings->targets.count || settings->declined ? NULL : "messages (key notify)";
}

const struct feature notify_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct notify_settings), NULL},
	.resolve = resolve,
	.lacks = lacks,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
