#include "services/sites/database/accounts/extra_keys.h"

#include <ctype.h>
#include <search.h>
#include <string.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/relay.h"
#include "services/sites/database/feature.h"
#include "src/clusterfile/site_keys.h"

#define HASH_DIGITS 40
#define RELAY_PORT  7789 /* a site cannot connect to it by itself: deny-ports of php-cgi@ */

/* These names need no escaping in SQL, in a path or in a pattern. */
static bool check_name(const struct place *place, const char *name)
{
	size_t length = 0;

	for (const char *at = name; *at; at++)
		length += *at == '_' ? 2 : 1;
	if (isalnum((unsigned char)*name) && !name[strspn(name, ALPHANUMERIC "_-")] &&
	    length <= EXTRA_NAME_MAX)
		return true;
	return place_expected(place, name,
			      "a letter or digit, then also _ and -, at most %d; _ counts twice",
			      EXTRA_NAME_MAX);
}

bool extra_set_databases(struct parser *parser, const struct place *place, const char *value)
{
	struct words words, *all = &database_site(parser_site(parser))->extra;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (all->count + words.count > EXTRA_OF_SITE_MAX)
		return place_wrong(place, "found more than %d databases", EXTRA_OF_SITE_MAX);
	for (size_t i = 0; i < words.count; i++) {
		if (database_name_is_reserved(words.word[i]))
			return place_expected(place, words.word[i],
					      "a name that the server does not use itself");
		if (!check_name(place, words.word[i]) ||
		    !cluster_add_word(parser, place, all, words.word[i]))
			return false;
	}
	return true;
}

/* No message quotes the second word, which may be a password. */
bool extra_set_user(struct parser *parser, const struct place *place, const char *value)
{
	struct database_site *site = database_site(parser_site(parser));
	struct extra_user *user = arena_alloc(parser->arena, sizeof(*user));
	struct words words;
	size_t count = 0;

	if (!user)
		return place_wrong(place, "out of memory");
	if (!words_split(parser->arena, place, value, &words))
		return false;
	char *hash = words.count >= 2 ? words.word[1] : NULL;
	if (!hash || *hash != '*' || strlen(hash + 1) != HASH_DIGITS ||
	    strspn(hash + 1, "0123456789abcdefABCDEF") != HASH_DIGITS)
		return place_wrong(place, "found no hash, expected NAME HASH [DATABASE...], where "
					  "SELECT PASSWORD('...') gives the HASH");
	for (char *at = hash; *at; at++)
		*at = (char)toupper((unsigned char)*at);
	for (const struct extra_user *other = site->users; other; other = other->next)
		if (strcmp(other->name, words.word[0]) == 0 || ++count == EXTRA_OF_SITE_MAX)
			return place_expected(place, words.word[0],
					      "each user once, and at most %d", EXTRA_OF_SITE_MAX);
	*user = (struct extra_user){.name = words.word[0],
				    .hash = hash,
				    .line = place->line,
				    .databases = {words.word + 2, words.count - 2},
				    .next = site->users};
	site->users = user;
	return check_name(place, user->name);
}

static void check_users(struct parser *parser, const struct database_site *site)
{
	for (const struct extra_user *user = site->users; user; user = user->next) {
		const struct place place = {parser->report, parser->file, user->line,
					    "database-user"};
		if (site->extra.count == 0)
			place_wrong(&place, "found no key `databases` in this site");
		for (size_t i = 0; i < user->databases.count; i++)
			if (!words_have(&site->extra, user->databases.word[i]))
				place_expected(&place, user->databases.word[i],
					       "one of the site's `databases`");
	}
}

/* Returns who had the name before, or NULL. information_schema ignores case. */
static const char *claim(struct parser *parser, struct hsearch_data *names,
			 struct cluster_share *site, const char *name)
{
	char *key = arena_printf(parser->arena, "%s", name);
	ENTRY *found = NULL;

	for (char *at = key; at && *at; at++)
		*at = (char)tolower((unsigned char)*at);
	if (!key || !hsearch_r((ENTRY){key, site->name}, ENTER, &found, names)) {
		config_report_add(parser->report, parser->file, 0, "out of memory");
		return NULL;
	}
	return found->key == key ? NULL : found->data;
}

static void check_unique(struct parser *parser, struct hsearch_data *names)
{
	struct cluster *cluster = parser->cluster;
	char portable[DATABASE_NAME_BYTES];

	for (size_t i = 0; i < cluster->share_count; i++) {
		database_portable_name(cluster->share[i].name, portable);
		claim(parser, names, &cluster->share[i], portable);
		claim(parser, names, &cluster->share[i], cluster->share[i].name);
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		struct cluster_share *site = &cluster->share[i];
		const struct database_site *own = database_site(site);
		for (size_t k = 0; k < own->extra.count; k++) {
			const char *name = own->extra.word[k];
			const char *other = claim(
				parser, names, site,
				extra_database_name(site->name, name, own->private_names).text);
			if (other)
				config_report_add(
					parser->report, parser->file,
					parser->entry_line[SECTION_SHARE][i],
					"databases: found %s, which the site %s has already, "
					"expected another name or `database-names = private`",
					name, other);
		}
	}
}

static bool has_extra(const struct cluster_share *site)
{
	return database_site(site)->extra.count > 0;
}

void extra_resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	struct hsearch_data names = {0};
	size_t total = 0;

	for (size_t i = 0; i < cluster->share_count; i++) {
		struct database_site *site = database_site(&cluster->share[i]);
		site->enabled |= site->extra.count > 0;
		total += site->extra.count;
		check_users(parser, site);
		if (site->latin1 && site->extra.count == 0)
			config_report_add(
				parser->report, parser->file, parser->entry_line[SECTION_SHARE][i],
				"database-charset: found no key `databases` in this site");
	}
	if (total == 0)
		return;
	shares_need_own_user(parser, "databases", has_extra);
	if (total > EXTRA_OF_ALL_MAX)
		config_report_add(parser->report, parser->file, 0,
				  "databases: found %zu in all sites, expected at most %d", total,
				  EXTRA_OF_ALL_MAX);
	else if (!hcreate_r(2 * (total + 2 * cluster->share_count), &names))
		config_report_add(parser->report, parser->file, 0, "out of memory");
	else
		check_unique(parser, &names);
	hdestroy_r(&names);
}

bool extra_read_localhost(struct expansion *e)
{
	return !has_extra(e->site) || variable_add(e, "");
}

bool extra_read_relay(struct expansion *e)
{
	return !has_extra(e->site) || variable_printf(e, "127.33.%u.%u:%d", e->site->user >> 8,
						      e->site->user & 0xff, RELAY_PORT);
}

bool extra_read_relay_words(struct expansion *e)
{
	const struct database_site *site = database_site(e->site);
	bool good = !site->latin1 || variable_add(e, RELAY_LATIN1);

	for (const struct extra_user *user = site->users; good && user; user = user->next)
		good = variable_add(e, user->name);
	good = good && variable_add(e, "--");
	for (size_t i = 0; good && site->private_names && i < site->extra.count; i++)
		good = variable_add(e, site->extra.word[i]);
	return good;
}
