#include "src/syntax/keys.h"

#include <stdio.h>
#include <string.h>

#include "src/syntax/mail.h"
#include "src/syntax/values.h"

#define AMOUNT_BYTES 24

bool key_is_named(const struct key *key, const char *name)
{
	const char *own = key->name;

	for (; *own && *own != '*' && *own == *name; own++)
		name++;
	return *own == '*' || *own == *name;
}

static const char *name_at(size_t index, const void *table)
{
	return ((const struct key *)table)[index].name;
}

const struct key *key_find(const struct key *table, const struct line *line,
			   const struct place *place, const char *where, int lines[TABLE_KEYS_MAX])
{
	const struct key *key = table;

	while (key->name && !key_is_named(key, line->key))
		key++;
	if (line->kind == LINE_SECTION) {
		place_wrong(place, "found a section, expected KEY = VALUE lines only");
	} else if (!key->name) {
		const char *hint = nearest(line->key, name_at, table);
		place_wrong(place, "unknown key%s%s%s%s", where, hint ? ", did you mean \"" : "",
			    hint ? hint : "", hint ? "\"?" : "");
		/* What was meant is not reported as missing besides. */
		for (key = table; hint && key->name; key++)
			if (key->name == hint && lines[key - table] == 0)
				lines[key - table] = -1;
	} else if (lines[key - table] > 0 && !(key->flags & REPEATS)) {
		place_wrong(place, "found a second time, expected once");
	} else {
		lines[key - table] = line->number;
		return key;
	}
	return NULL;
}

int key_line(const struct key *table, const int lines[TABLE_KEYS_MAX], const char *name)
{
	const struct key *key = table;

	while (!key_is_named(key, name))
		key++;
	return lines[key - table];
}

bool key_words_good(const struct key *key, const struct place *place, const struct words *words)
{
	if (key->most > 0 && words->count > (size_t)key->most)
		return place_wrong(place, "found %zu words, expected at most %lld", words->count,
				   (long long)key->most);
	for (size_t i = 0; i < words->count; i++)
		if (!key->each(place, words->word[i]))
			return false;
	return true;
}

/* In the largest unit that divides it. */
static void print_amount(char text[AMOUNT_BYTES], int64_t amount, const int64_t *unit,
			 const char *const *name)
{
	while (amount % *unit != 0) {
		unit++;
		name++;
	}
	snprintf(text, AMOUNT_BYTES, "%lld%s", (long long)(amount / *unit), *name);
}

static void print_time(char text[AMOUNT_BYTES], int64_t ms)
{
	static const int64_t unit[] = {3600000, 60000, 1000, 1};
	static const char *const name[] = {"h", "m", "s", "ms"};

	print_amount(text, ms, unit, name);
}

static void print_size(char text[AMOUNT_BYTES], int64_t bytes)
{
	static const int64_t unit[] = {1 << 30, 1 << 20, 1 << 10, 1};
	static const char *const name[] = {"G", "M", "K", ""};

	print_amount(text, bytes, unit, name);
}

bool key_is_none(const struct key *key, const char *value)
{
	return key->none && (strcasecmp(value, key->none) == 0 || word_is_no(value));
}

static bool set_number(const struct key *key, const struct place *place, const char *value,
		       uint32_t *out)
{
	int64_t number = 0;

	if (!key->none && !value_number(place, value, key->least, key->most, &number))
		return false;
	if (key->none && !key_is_none(key, value) &&
	    !number_in(value, key->least, key->most, &number))
		return place_expected(place, value, "%s, or a number of %s from %lld to %lld",
				      key->none, key->words, (long long)key->least,
				      (long long)key->most);
	*out = (uint32_t)number;
	return true;
}

static bool set_port(const struct key *key, const struct place *place, const char *value,
		     uint16_t *out)
{
	int64_t port;

	if (!value_number(place, value, key->least, key->most, &port))
		return false;
	*out = (uint16_t)port;
	return true;
}

static bool set_size(const struct key *key, const struct place *place, const char *value,
		     uint64_t *out)
{
	char least[AMOUNT_BYTES], most[AMOUNT_BYTES];
	uint64_t bytes;

	if (!value_size(place, value, &bytes))
		return false;
	if (key->most == 0 || (bytes >= (uint64_t)key->least && bytes <= (uint64_t)key->most)) {
		*out = bytes;
		return true;
	}
	print_size(least, key->least);
	print_size(most, key->most);
	return place_expected(place, value, "%s to %s", least, most);
}

static bool set_time(const struct key *key, const struct place *place, const char *value,
		     uint32_t *out)
{
	char least[AMOUNT_BYTES], most[AMOUNT_BYTES], step[AMOUNT_BYTES] = "";
	uint32_t ms = 0;

	if (!key_is_none(key, value) && !value_duration(place, value, &ms))
		return false;
	if (key->most == 0 && ms == 0 && !key_is_none(key, value))
		return place_expected(place, value, "a duration such as 500ms, 5s, 2m, 1h");
	if (key_is_none(key, value) || key->most == 0 ||
	    (ms >= key->least && ms <= key->most && (key->step == 0 || ms % key->step == 0))) {
		*out = ms;
		return true;
	}
	print_time(least, key->least);
	print_time(most, key->most);
	print_time(step, key->step ? key->step : 1);
	return place_expected(place, value, "%s%s%s to %s%s%s", key->none ? key->none : "",
			      key->none ? ", or " : "", least, most,
			      key->step ? " in steps of " : "", key->step ? step : "");
}

static int find_word(const struct place *place, const char *value, const char *words)
{
	char expected[96] = "";
	int at = 0;

	for (const char *word = words; *word; word += strspn(word, " "), at++) {
		const size_t length = strcspn(word, " "), used = strlen(expected);
		if (strlen(value) == length && strncmp(value, word, length) == 0)
			return at;
		snprintf(expected + used, sizeof(expected) - used, "%s%.*s",
			 at == 0	? ""
			 : word[length] ? ", "
					: " or ",
			 (int)length, word);
		word += length;
	}
	place_expected(place, value, "%s", expected);
	return -1;
}

static bool is_good_text(const struct key *key, const struct place *place, const char *value)
{
	switch (key->kind) {
	case KIND_WORD:
		return find_word(place, value, key->words) >= 0;
	case KIND_DISK:
		return value_disk(place, value);
	case KIND_PATH:
		return value_path(place, value);
	case KIND_MAIL:
		return mail_address_is_good(value) ||
		       place_expected(place, value, "one e-mail address");
	default:
		return true;
	}
}

bool key_set(const struct key *key, const struct place *place, const char *value, void *field)
{
	int word;

	switch (key->kind) {
	case KIND_NAME:
		return value_name(place, value, field);
	case KIND_KEY:
		return value_key(place, value, field);
	case KIND_BOOL:
		return value_bool(place, value, field);
	case KIND_EITHER:
		word = find_word(place, value, key->words);
		*(bool *)field = word > 0;
		return word >= 0;
	case KIND_ENUM:
		word = find_word(place, value, key->words);
		*(int *)field = word > 0 ? word : 0;
		return word >= 0;
	case KIND_PORT:
		return set_port(key, place, value, field);
	case KIND_NUMBER:
		return set_number(key, place, value, field);
	case KIND_SIZE:
		return set_size(key, place, value, field);
	case KIND_TIME:
		return set_time(key, place, value, field);
	case KIND_OCTAL:
		return value_octal(place, value, field);
	case KIND_SIGNAL:
		return value_signal(place, value, field);
	case KIND_IPV4:
		return value_ipv4(place, value, field);
	case KIND_NETWORK:
		return value_prefix(place, value, field);
	case KIND_NETWORK6:
		return value_prefix6(place, value, field);
	default:
		*(const char **)field = value;
		return is_good_text(key, place, value);
	}
}
