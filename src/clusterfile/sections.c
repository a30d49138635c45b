#include "src/clusterfile/sections.h"

#include <sodium.h>
#include <string.h>

#include "src/syntax/host.h"
#include "src/syntax/values.h"

#define WORDS_MAX 2048 /* of all lines of a key */

static const struct {
	const char *name; /* in messages */
	uint8_t parts;	  /* what its keys belong to, unless they say something else */
	/* Its entries in struct cluster, each of which begins with its name. */
	size_t first, bytes, count, most;
} sections[SECTIONS] = {
	[SECTION_TOP] = {"the top", PART(CLUSTER_SETTINGS)},
	[SECTION_NODE] = {"node", PART(CLUSTER_NODES), offsetof(struct cluster, node),
			  sizeof(struct cluster_node), offsetof(struct cluster, node_count),
			  CLUSTER_NODES_MAX},
	[SECTION_ADDRESS] = {"address", PART(CLUSTER_ADDRESSES), offsetof(struct cluster, address),
			     sizeof(struct cluster_address),
			     offsetof(struct cluster, address_count), CLUSTER_ADDRESSES_MAX},
	[SECTION_SHARE] = {"site", PART(CLUSTER_SHARES), offsetof(struct cluster_file, share),
			   sizeof(struct cluster_share), offsetof(struct cluster, share_count),
			   CLUSTER_SHARES_MAX},
};

/* How many entries of the present section's kind there are, this one included. */
static size_t *entries(struct parser *parser)
{
	return (size_t *)((char *)parser->cluster + sections[parser->section].count);
}

static void *entry(struct parser *parser, size_t index)
{
	return (char *)parser->cluster + sections[parser->section].first +
	       index * sections[parser->section].bytes;
}

/* The struct that the present section describes. */
static void *present(struct parser *parser)
{
	return parser->section == SECTION_TOP ? parser->cluster
					      : entry(parser, *entries(parser) - 1);
}

static bool add_words(struct parser *parser, const struct key *key, const struct place *place,
		      const char *value, struct words *to)
{
	struct words words;

	if (key_is_none(key, value))
		return true;
	if (!words_split(parser->arena, place, value, &words) ||
	    !key_words_good(key, place, &words))
		return false;
	for (size_t i = 0; i < words.count; i++)
		if (!cluster_add_word(parser, place, to, words.word[i]))
			return false;
	return true;
}

static bool set_value(struct parser *parser, const struct key *key, const struct place *place,
		      const struct line *line)
{
	void *field = (char *)present(parser) + key->at;
	const bool list = (key->each || key->flags & COMMAS) && !line->was_quoted;
	const char *value = list ? list_without_commas(parser->arena, line->value) : line->value;

	if (!value)
		return place_wrong(place, "out of memory");
	if (!value[strspn(value, " \t")])
		return place_expected(place, line->value, "a value");
	return key->set	   ? key->set(parser, place, value)
	       : key->each ? add_words(parser, key, place, value, field)
			   : key_set(key, place, value, field);
}

static void hash(uint64_t digest[2], const void *data, size_t bytes, const uint64_t key[2])
{
	crypto_shorthash_siphashx24((uint8_t *)digest, data, bytes, (const uint8_t *)key);
}

/*
 * What a part of the file says is the sum of its lines' digests: so their order does not count, nor
 * comments, nor blanks; that of the sections does. Returns the digest of the line alone.
 */
static uint64_t note(struct parser *parser, uint8_t parts, const char *key, const char *value)
{
	const uint64_t place[2] = {parser->section,
				   parser->section == SECTION_TOP ? 0 : *entries(parser)};
	uint64_t of_key[2], of_line[2], digest[DIGEST_BYTES / sizeof(uint64_t)];

	hash(of_key, key, strlen(key), (uint64_t[2]){0});
	hash(of_line, value, strlen(value), of_key);
	hash(digest, place, sizeof(place), of_line);
	for (size_t part = 0; part < CLUSTER_PARTS; part++)
		for (size_t i = 0; parts >> part & 1 && i < sizeof(digest) / sizeof(*digest); i++)
			parser->cluster->part[part][i] += digest[i];
	return of_line[0];
}

/* A site's section is called by its main host name. */
static bool name_site(struct parser *parser, const struct place *place, const char *text,
		      char name[NAME_BYTES])
{
	char host[HOST_BYTES];

	if (!site_name(text, name))
		return value_host(place, text, host);
	if (host_normalize(text, host))
		text = host;
	if (strlen(text) > SITE_HOST_MAX)
		return place_expected(place, text,
				      "at most %d characters, which a certificate's subject holds; "
				      "longer host names belong into the key \"names\"",
				      SITE_HOST_MAX);
	parser->site_host = arena_strndup(parser->arena, text, strlen(text));
	return parser->site_host || place_wrong(place, "out of memory");
}

/* For the next entry. False: another one has it. */
static bool claim_name(struct parser *parser, const char name[NAME_BYTES])
{
	if (parser->section == SECTION_SHARE) {
		struct cluster_share *site = entry(parser, *entries(parser));
		memcpy(site->section, name, NAME_BYTES);
		return !site_index_add(parser->cluster, site, site->section);
	}
	for (size_t i = 0; i < *entries(parser); i++)
		if (strcmp(entry(parser, i), name) == 0)
			return false;
	return true;
}

static bool add_entry(struct parser *parser, const struct place *place, const char *name)
{
	size_t *count = entries(parser);
	char checked[NAME_BYTES];

	if (parser->section == SECTION_SHARE ? !name_site(parser, place, name, checked)
					     : !value_name(place, name, checked))
		return false;
	if (*count == sections[parser->section].most)
		return place_wrong(place, "found one more than the maximum of %zu", *count);
	if (!claim_name(parser, checked))
		return place_wrong(place, "found \"%s\" a second time, expected names to differ",
				   name);
	parser->entry_line[parser->section][*count] = place->line;
	memcpy(entry(parser, *count), checked, sizeof(checked));
	++*count;
	return true;
}

enum section_kind section_kind(const struct line *header)
{
	enum section_kind kind = SECTION_NODE;

	if (strcmp(header->key, "share") == 0) /* its old name */
		return SECTION_SHARE;
	while (kind < SECTIONS && strcmp(sections[kind].name, header->key) != 0)
		kind++;
	return kind;
}

bool cluster_section_begin(struct parser *parser, const struct line *line)
{
	const enum section_kind kind = section_kind(line);
	const struct place place = {parser->report, parser->file, line->number,
				    kind == SECTIONS ? "section" : line->key};

	cluster_keys_end(parser);
	if (kind == SECTIONS)
		return place_expected(&place, line->key, "node, address or site");
	parser->section = kind;
	if (!add_entry(parser, &place, line->value))
		return false;
	parser->section_line = line->number;
	memset(parser->key_line[kind], 0, sizeof(parser->key_line[kind]));
	/* That it is there counts as well. */
	const uint64_t of_name = note(parser, sections[kind].parts, "", present(parser));
	if (kind == SECTION_SHARE)
		parser_site(parser)->digest = of_name;
	return true;
}

bool cluster_add_word(struct parser *parser, const struct place *place, struct words *words,
		      const char *text)
{
	if (words->count == WORDS_MAX)
		return place_wrong(place, "found more than %d words, expected fewer", WORDS_MAX);
	return words_add(parser->arena, words, arena_strndup(parser->arena, text, strlen(text))) ||
	       place_wrong(place, "out of memory");
}

void cluster_key_set(struct parser *parser, const struct line *line)
{
	const struct place place = {parser->report, parser->file, line->number, line->key};
	char where[24] = " in ";

	strncat(where, sections[parser->section].name, sizeof(where) - sizeof(" in "));
	const struct key *key = key_find(section_keys(parser->section), line, &place, where,
					 parser->key_line[parser->section]);
	if (!key || !set_value(parser, key, &place, line))
		return;
	const uint64_t of_line =
		note(parser, key->parts ? key->parts : sections[parser->section].parts, key->name,
		     line->value);
	if (parser->section == SECTION_SHARE && !(key->flags & SAME_PAGES))
		parser_site(parser)->digest = parser_site(parser)->digest * 31 + of_line;
}

void cluster_keys_end(struct parser *parser)
{
	const struct key *keys = section_keys(parser->section);

	for (size_t i = 0; parser->section_line > 0 && keys[i].name; i++)
		if (keys[i].flags & REQUIRED && parser->key_line[parser->section][i] == 0)
			config_report_add(parser->report, parser->file, parser->section_line,
					  "%s: found no key \"%s\", expected one",
					  sections[parser->section].name, keys[i].name);
	parser->section_line = 0;
}
