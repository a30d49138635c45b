#include "services/operation/move/feature.h"

#include <stdio.h>
#include <string.h>

#include "services/operation/move/identity.h"
#include "services/sites/share-files/feature.h"
#include "services/web/lighttpd/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

#define KEY_DIGITS    32
#define ADDRESSES_MAX 40

static bool is_key(const struct place *place, const char *text)
{
	return (strlen(text) == KEY_DIGITS && strspn(text, "0123456789abcdef") == KEY_DIGITS) ||
	       place_expected(place, text, "%d hexadecimal digits in lower case", KEY_DIGITS);
}

static bool set_moving(struct parser *parser, const struct place *place, const char *value)
{
	struct move_site *move = move_site(parser_site(parser));
	struct words words;
	int64_t deadline = 0;

	if (strcmp(value, "in") == 0 || strcmp(value, "in-suspended") == 0) {
		move->step = strcmp(value, "in") == 0 ? MOVE_IN : MOVE_IN_SUSPENDED;
		return true;
	}
	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count != 3 || strcmp(words.word[0], "out") != 0)
		return place_expected(place, value, "in, in-suspended, or out TOKEN DEADLINE");
	if (!is_key(place, words.word[1]) ||
	    !value_number(place, words.word[2], 0, UINT32_MAX, &deadline))
		return false;
	move->step = MOVE_OUT;
	move->token = words.word[1];
	move->deadline = (uint32_t)deadline;
	return true;
}

static bool read_peer(struct parser *parser, const struct place *place, const char *value,
		      struct words *peer)
{
	struct words words;
	struct in_addr address;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count < 2 || words.count > 1 + ADDRESSES_MAX)
		return place_expected(place, value, "a key, and 1 to %d IPv4 addresses",
				      ADDRESSES_MAX);
	for (size_t i = 1; i < words.count; i++)
		if (!value_ipv4(place, words.word[i], &address))
			return false;
	*peer = words;
	return is_key(place, words.word[0]);
}

static bool set_from(struct parser *parser, const struct place *place, const char *value)
{
	return read_peer(parser, place, value, &move_site(parser_site(parser))->from);
}

static bool set_to(struct parser *parser, const struct place *place, const char *value)
{
	return read_peer(parser, place, value, &move_site(parser_site(parser))->to);
}

static bool has_left(const struct cluster_share *site)
{
	return move_site(site)->to.count > 0;
}

static bool belongs_elsewhere(const struct cluster_share *site)
{
	return has_left(site) || move_is_arriving(site);
}

/* The keys do not imply `front-proxy`: a move must not restart the web servers. */
static const char *find_conflict(const struct cluster *cluster, const struct cluster_share *site)
{
	const struct move_site *move = move_site(site);

	if ((has_left(site) || move->from.count > 0 || move->step) && !web_settings(cluster)->front)
		return "found moving, moved-from or moved-to, expected front-proxy = yes too: "
		       "lighttpd alone forwards nothing";
	if ((has_left(site) || move->step) && !site->suspended)
		return "found moving or moved-to, expected suspended = yes too: the site may be "
		       "running in another cluster";
	return NULL;
}

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const char *conflict = find_conflict(cluster, &cluster->share[i]);
		files_site(&cluster->share[i])->brings_sessions =
			move_is_arriving(&cluster->share[i]);
		if (conflict)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i], "site %s: %s",
					  cluster->share[i].name, conflict);
	}
}

/* A cluster file from before the move has neither key. */
static const char *refuse_change(const struct cluster *old, const struct cluster *new, bool force)
{
	static char why[NAME_BYTES + 80];

	for (size_t i = 0; old && !force && i < old->share_count; i++) {
		const struct cluster_share *site = cluster_find_share(new, old->share[i].name);
		if (!site || site->suspended || !belongs_elsewhere(&old->share[i]))
			continue;
		snprintf(why, sizeof(why),
			 "%s may be running in another cluster; --force starts it here too",
			 site->name);
		return why;
	}
	return NULL;
}

static bool read_left(struct expansion *e)
{
	return variable_add_all_sites(e, has_left);
}

static bool read_addresses(struct expansion *e)
{
	const struct words *to = &move_site(e->site)->to;
	bool good = true;

	for (size_t i = 1; good && i < to->count; i++)
		good = variable_add(e, to->word[i]);
	return good;
}

static bool read_to_key(struct expansion *e)
{
	return !has_left(e->site) || variable_add(e, move_site(e->site)->to.word[0]);
}

/* While a site moves back, both clusters may have `moved-to`. A request must not circle. */
static bool read_from_key(struct expansion *e)
{
	const struct words *from = &move_site(e->site)->from;

	return from->count == 0 || move_is_arriving(e->site) || variable_add(e, from->word[0]);
}

static bool read_forwarding(struct expansion *e)
{
	for (size_t i = 0; i < e->cluster->share_count; i++)
		if (has_left(&e->cluster->share[i]))
			return variable_add(e, "yes");
	return true;
}

static bool read_target_name(struct expansion *e)
{
	return !has_left(e->site) ||
	       variable_add(e, move_identity(move_site(e->site)->to.word[0], MOVE_TARGET).name);
}

static bool read_target_certificate(struct expansion *e)
{
	return !has_left(e->site) ||
	       variable_add(e,
			    move_identity(move_site(e->site)->to.word[0], MOVE_TARGET).certificate);
}

static const char *identity_text(struct arena *arena, const struct words *peer, enum move_side side)
{
	if (peer->count == 0)
		return "";
	const struct move_identity own = move_identity(peer->word[0], side);
	return arena_printf(arena, "%s:%s:%s,", own.name, own.certificate, own.private_key);
}

static bool read_identities(struct expansion *e)
{
	const char *target = identity_text(e->arena, &move_site(e->site)->from, MOVE_TARGET);
	const char *source = identity_text(e->arena, &move_site(e->site)->to, MOVE_SOURCE);

	if (!target || !source)
		return variable_add(e, NULL);
	return (!*target && !*source) || variable_printf(e, "%s%s", target, source);
}

/* The word itself, in the first site that has this address. */
static const char *first_forwarder(const struct cluster *cluster, const char *address)
{
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct words *from = &move_site(&cluster->share[i])->from;
		for (size_t k = 1; k < from->count; k++)
			if (strcmp(from->word[k], address) == 0)
				return from->word[k];
	}
	return NULL;
}

static bool read_forwarders(struct expansion *e)
{
	bool good = true;

	for (size_t i = 0; i < e->cluster->share_count; i++) {
		const struct words *from = &move_site(&e->cluster->share[i])->from;
		for (size_t k = 1; good && k < from->count; k++)
			if (first_forwarder(e->cluster, from->word[k]) == from->word[k])
				good = variable_add(e, from->word[k]);
	}
	return good;
}

static const struct variable variables[] = {
	{"sites.moved", OF_CLUSTER, FORM_LIST, .read = read_left},
	{"forwarders", OF_CLUSTER, FORM_LIST, .read = read_forwarders},
	{"forwarding", OF_CLUSTER, FORM_LIST, .read = read_forwarding},
	{"share.move-identities", OF_SITE, FORM_LIST, .read = read_identities},
	{"share.moved-name", OF_SITE, FORM_LIST, .read = read_target_name},
	{"share.moved-certificate", OF_SITE, FORM_LIST, .read = read_target_certificate},
	{"share.moved-to", OF_SITE, FORM_LIST, .read = read_addresses},
	{"share.moved-key", OF_SITE, FORM_LIST, .read = read_to_key},
	{"share.moved-from", OF_SITE, FORM_LIST, .read = read_from_key},
	{0},
};

static const struct key site_keys[] = {
	{"moving", "none", "the step of a `site move` that is under way; that command sets it",
	 SAME_PAGES, .set = set_moving},
	{"moved-to", "none",
	 "a key, and the addresses of the cluster that gets the site's requests; `site move` sets "
	 "it",
	 SAME_PAGES, .set = set_to},
	{"moved-from", "none",
	 "a key, and the addresses of the cluster that forwards the site's requests; `site move` "
	 "sets it",
	 SAME_PAGES, .set = set_from},
	{0},
};

static const struct verb verbs[] = {
	{"handover", cmd_handover, "STEP NAME TOKEN [VALUE...]", "one step of `site move`",
	 .role = VERB_ADMIN, .node = "operator", .service = "settings-store", .spread = VERB_ONCE},
	{0},
};

static const struct worker workers[] = {
	{"moves", moves_worker},
	{0},
};

const struct feature move_feature = {
	.keys[KEYS_SITE] = {site_keys, sizeof(struct move_site), NULL},
	.resolve = resolve,
	.refuse_change = refuse_change,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
