#include "src/syntax/lines.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "src/base/str.h"
#include "src/syntax/text.h"

#define FOUND_BYTES 64 /* of a wrong value are shown */
#define BLANKS	    " \t"
#define SEPARATORS  ",;"

static bool blank(char c)
{
	return c == ' ' || c == '\t';
}

/* How many bytes of `text` a message shows: all, or up to the last whole character before
 * FOUND_BYTES. */
static int shown(const char *text)
{
	size_t length = strnlen(text, FOUND_BYTES + 1);
	if (length > FOUND_BYTES) {
		length = FOUND_BYTES;
		while (length > 0 && ((unsigned char)text[length] & 0xc0) == 0x80)
			length--;
	}
	return (int)length;
}

bool place_expected(const struct place *place, const char *found, const char *expected_fmt, ...)
{
	char expected[256];
	va_list ap;
	va_start(ap, expected_fmt);
	vsnprintf(expected, sizeof(expected), expected_fmt, ap);
	va_end(ap);

	int length = shown(found);
	config_report_add(
		place->report, place->file, place->line, "%s: found \"%.*s\"%s, expected %s%s",
		place->key, length, found, found[length] ? "…" : "", expected,
		text_has_false_quotes(found) ? "; its quotes are a word processor's: write \""
					     : "");
	return false;
}

bool place_wrong(const struct place *place, const char *fmt, ...)
{
	char text[320];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	config_report_add(place->report, place->file, place->line, "%s: %s", place->key, text);
	return false;
}

bool lines_init(struct lines *lines, struct arena *arena, struct config_report *report,
		const char *file, const char *text, size_t size)
{
	*lines = (struct lines){.arena = arena, .report = report, .file = file};
	if (size > FILE_BYTES_MAX) {
		config_report_add(report, file, 0, "found %zu bytes, expected at most %u", size,
				  FILE_BYTES_MAX);
		return false;
	}
	lines->text = text_plain(arena, report, file, text, &size);
	lines->size = size;
	return lines->text != NULL;
}

/* A word in quotes that know no backslash: single or typographic ones. */
struct quoted {
	size_t length; /* with both quotes; 0: there is no such word */
	size_t quote;  /* bytes of each quote */
};

/* The length of the quote at text[0]. The kind FALSE_QUOTES stands for the plain single quote. */
static size_t quote_at(const char *text, size_t size, enum false_quote kind)
{
	return kind < FALSE_QUOTES ? text_false_quote(text, size, kind)
				   : size > 0 && text[0] == '\'';
}

/* The one at text[0], before the end or one of `behind`: an apostrophe quotes nothing. */
static struct quoted simply_quoted(const char *text, size_t size, const char *behind)
{
	for (enum false_quote kind = 0; kind <= FALSE_QUOTES; kind++) {
		const size_t quote = quote_at(text, size, kind);
		for (size_t i = quote; quote > 0 && i < size; i++) {
			if (quote_at(text + i, size - i, kind) > 0 &&
			    (i + quote == size || strchr(behind, text[i + quote])))
				return (struct quoted){i + quote, quote};
		}
	}
	return (struct quoted){0};
}

/* The length of a line without its comment and trailing blanks. */
static size_t strip(const char *text, size_t size)
{
	bool quoted = false;
	size_t end = 0;
	for (size_t i = 0; i < size; i++) {
		char c = text[i];
		bool begins = !quoted && (i == 0 || blank(text[i - 1]) || text[i - 1] == '=');
		size_t single = begins ? simply_quoted(text + i, size - i, BLANKS).length : 0;
		if (single > 0)
			i += single - 1;
		else if (quoted && c == '\\' && i + 1 < size)
			i++;
		else if (c == '"')
			quoted = !quoted;
		else if (c == '#' && !quoted && (i == 0 || blank(text[i - 1])))
			break;
		if (!blank(text[i]) || quoted)
			end = i + 1;
	}
	return end;
}

/* The line with a blank for everything that only looks like one, outside quotes; a copy if there is
 * such a thing. NULL: out of memory. */
static const char *real_blanks(struct arena *arena, const char *text, size_t *size)
{
	size_t at = 0, used = 0;
	bool quoted = false;
	while (at < *size && text_false_blank(text + at, *size - at) == 0)
		at++;
	if (at == *size)
		return text;
	char *copy = arena_alloc(arena, *size + 1);
	for (at = 0; copy && at < *size;) {
		size_t length = quoted ? 0 : text_false_blank(text + at, *size - at);
		quoted ^= text[at] == '"';
		copy[used++] = length > 0 ? ' ' : text[at];
		at += length > 0 ? length : 1;
	}
	*size = used;
	return copy;
}

/* Most lines are: printable ASCII without a quote or a comment, and no blank at either end. */
static bool is_bare(const char *text, size_t size)
{
	for (size_t i = 0; i < size; i++) {
		const unsigned char c = (unsigned char)text[i];
		if ((c <= '\'' || c > '~') && c != ' ')
			return false;
	}
	return size == 0 || (text[0] != ' ' && text[size - 1] != ' ');
}

/* The next line of the file without its comment and outer blanks. NULL: out of memory. */
static const char *next_physical(struct lines *lines, size_t *size)
{
	const char *text = lines->text + lines->at;
	size_t rest = lines->size - lines->at;
	const char *newline = memchr(text, '\n', rest);
	*size = newline ? (size_t)(newline - text) : rest;
	lines->at += newline ? *size + 1 : *size;
	lines->number++;

	if (is_bare(text, *size))
		return text;
	text = real_blanks(lines->arena, text, size);
	while (text && *size > 0 && blank(*text)) {
		text++;
		--*size;
	}
	if (text)
		*size = strip(text, *size);
	return text;
}

/* Whether it can be a key: also one that was written as other programs write theirs, Private_Tmp.
 */
static bool key_like(const char *text, size_t size)
{
	for (size_t i = 0; i < size; i++) {
		char c = text[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		bool later = (c >= '0' && c <= '9') || c == '-' || c == '_';
		if (!letter && (i == 0 || !later))
			return false;
	}
	return size > 0;
}

static bool not_of_form(const struct lines *lines, int number, const char *what, const char *text,
			size_t size, const char *expected)
{
	struct place place = {lines->report, lines->file, number, what};
	char found[FOUND_BYTES + 8];
	snprintf(found, sizeof(found), "%.*s",
		 (int)(size < FOUND_BYTES + 4 ? size : FOUND_BYTES + 4), text);
	return place_expected(&place, found, "%s", expected);
}

/* Whether it begins with "KEY = ", as no value's next words are likely to. */
static bool key_begins(const char *text, size_t size)
{
	const char *equals = memchr(text, '=', size);
	size_t key = equals ? (size_t)(equals - text) : 0;
	return key > 1 && key + 1 < size && blank(text[key - 1]) && blank(text[key + 1]) &&
	       key_like(text, key - 1);
}

/*
 * Puts the lines together that a backslash at their ends ties to the first one, text[0..size).
 * Comments between them are left out. An empty line ends the value, so that a backslash too many
 * does not swallow the next key.
 */
static const char *continued(struct lines *lines, const char *text, size_t *size)
{
	char *joined = arena_alloc(lines->arena, LINE_BYTES_MAX + 1);
	size_t used = 0;
	for (bool more = true; joined && text && more;) {
		more = *size > 0 && text[*size - 1] == '\\';
		size_t length = *size - more;
		/* What is too long is only counted, and refused by the caller. */
		if (used + length <= LINE_BYTES_MAX) {
			memcpy(joined + used, text, length);
			joined[used + length] = ' ';
		}
		used += length + more;
		more &= lines->at < lines->size;
		for (bool comment = more; comment && lines->at < lines->size;) {
			const char *next = lines->text + lines->at;
			comment = next[strspn(next, " \t")] == '#';
			text = next_physical(lines, size);
		}
		if (more && text && key_begins(text, *size))
			not_of_form(
				lines, lines->number, "line", text, *size,
				"more of the value that the line above ties to this one by \"\\\"");
	}
	while (used > 0 && used <= LINE_BYTES_MAX && blank(joined[used - 1]))
		used--;
	*size = used;
	return text ? joined : NULL;
}

void key_spell(char *key)
{
	for (; *key; key++)
		*key = *key == '_' ? '-' : (char)tolower((unsigned char)*key);
}

static char *key_copy(struct arena *arena, const char *text, size_t size)
{
	char *key = arena_strndup(arena, text, size);

	if (key)
		key_spell(key);
	return key;
}

/* Quotes around a value that is a word without them, too, mean nothing. */
static void drop_needless_quotes(const char **text, size_t *size)
{
	const char quote = **text;
	if (*size < 3 || (quote != '"' && quote != '\'') || (*text)[*size - 1] != quote)
		return;
	for (size_t i = 1; i + 1 < *size; i++) {
		if (strchr(" \t\"'\\#", (*text)[i]))
			return;
		for (enum false_quote kind = 0; kind < FALSE_QUOTES; kind++)
			if (text_false_quote(*text + i, *size - i, kind) > 0)
				return;
	}
	++*text;
	*size -= 2;
}

static bool copied(const struct lines *lines, const struct line *line)
{
	if (!line->key || !line->value) {
		config_report_add(lines->report, lines->file, line->number, "out of memory");
		return false;
	}
	return true;
}

/* [KIND NAME]; blanks inside the brackets and quotes around the name do not count. */
static bool section(struct lines *lines, const char *text, size_t size, struct line *line)
{
	size_t kind = 1;
	while (kind < size && blank(text[kind]))
		kind++;
	size_t kind_end = kind;
	while (kind_end < size && key_like(text + kind_end, 1))
		kind_end++;
	size_t name = kind_end, end = size;
	while (name < size && blank(text[name]))
		name++;
	if (end > name && text[end - 1] == ']')
		end--;
	while (end > name && blank(text[end - 1]))
		end--;
	const char *value = text + name;
	size_t length = end - name;
	if (length > 0)
		drop_needless_quotes(&value, &length);
	if (kind == kind_end || name == kind_end || length == 0 || text[size - 1] != ']' ||
	    memchr(value, ' ', length) || memchr(value, '\t', length) || memchr(value, ']', length))
		return not_of_form(
			lines, line->number, "section", text, size,
			(size == 6 && memcmp(text, "[Unit]", size) == 0) ||
					(size == 9 && memcmp(text, "[Service]", size) == 0)
				? "a file of ours: supervisor import makes one of a "
				  "unit of systemd"
				: "[KIND NAME]");
	line->kind = LINE_SECTION;
	line->key = key_copy(lines->arena, text + kind, kind_end - kind);
	line->value = arena_strndup(lines->arena, value, length);
	return copied(lines, line);
}

static bool pair(struct lines *lines, const char *text, size_t size, struct line *line)
{
	const char *equals = memchr(text, '=', size);
	size_t key = equals ? (size_t)(equals - text) : size;
	while (key > 0 && blank(text[key - 1]))
		key--;
	if (!equals || !key_like(text, key))
		return not_of_form(lines, line->number, "line", text, size, "KEY = VALUE");
	const char *value = equals + 1;
	size_t length = size - (size_t)(value - text);
	while (length > 0 && blank(*value)) {
		value++;
		length--;
	}
	if (length == 0) {
		config_report_add(lines->report, lines->file, line->number,
				  "%.*s: found nothing after \"=\", expected a value", (int)key,
				  text);
		return false;
	}
	const char *written = value;
	drop_needless_quotes(&value, &length);
	line->was_quoted = value != written;
	line->kind = LINE_PAIR;
	line->key = key_copy(lines->arena, text, key);
	line->value = arena_strndup(lines->arena, value, length);
	return copied(lines, line);
}

bool lines_next(struct lines *lines, struct line *line)
{
	while (lines->at < lines->size) {
		size_t size;
		const char *text = next_physical(lines, &size);
		line->number = lines->number;
		if (text && size > 0 && text[size - 1] == '\\')
			text = continued(lines, text, &size);
		if (!text) {
			config_report_add(lines->report, lines->file, line->number,
					  "out of memory");
			return false;
		}
		if (size > LINE_BYTES_MAX) {
			config_report_add(lines->report, lines->file, line->number,
					  "found a line of %zu bytes, expected at most %u", size,
					  LINE_BYTES_MAX);
			continue;
		}
		if (size == 0)
			continue;
		if (*text == '[' ? section(lines, text, size, line) : pair(lines, text, size, line))
			return true;
	}
	return false;
}

bool words_add(struct arena *arena, struct words *words, char *word)
{
	/* The NULL at the end is an element as well. */
	const size_t elements = words->count > 0 ? words->count + 1 : 0;
	char **grown = word ? arena_grow(arena, words->word, elements, sizeof(*grown)) : NULL;

	if (!grown)
		return false;
	words->word = grown;
	words->word[words->count++] = word;
	words->word[words->count] = NULL;
	return true;
}

const char *words_join(struct arena *arena, const struct words *words)
{
	const char *text = "";

	for (size_t i = 0; text && i < words->count; i++)
		text = arena_printf(arena, "%s%s%s", text, i ? " " : "", words->word[i]);
	return text;
}

/* Reads the quoted word at *at (its opening quote), leaves *at behind its closing quote. NULL when
 * reported. */
static char *quoted_word(struct arena *arena, const struct place *place, const char *value,
			 size_t *at)
{
	size_t from = *at, length = 0, i = from + 1;
	char *word = arena_alloc(arena, strlen(value + from));
	if (!word) {
		place_wrong(place, "out of memory");
		return NULL;
	}
	for (; value[i] && value[i] != '"'; i++) {
		if (value[i] == '\\') {
			i++;
			if (value[i] != '"' && value[i] != '\\') {
				place_expected(place, value + i - 1, "\\\" or \\\\ inside quotes");
				return NULL;
			}
		}
		word[length++] = value[i];
	}
	if (!value[i]) {
		place_expected(place, value + from, "a closing quote");
		return NULL;
	}
	if (value[i + 1] && !blank(value[i + 1])) {
		place_expected(place, value + from, "a blank after the closing quote");
		return NULL;
	}
	*at = i + 1;
	return word;
}

/* Likewise one that does not begin with a plain double quote. NAME=“a b” is the word NAME=a b. */
static char *other_word(struct arena *arena, const struct place *place, const char *value,
			size_t *at)
{
	const char *word = value + *at;
	const size_t size = strlen(word), plain = strcspn(word, BLANKS "\"");
	const char *equals = memchr(word, '=', plain);
	struct quoted quoted = simply_quoted(word, size, BLANKS);
	size_t name = 0;

	if (quoted.length == 0 && equals && equals[1] != '\'') {
		name = (size_t)(equals + 1 - word);
		quoted = simply_quoted(word + name, size - name, BLANKS);
	}
	if (quoted.length == 0 &&
	    (text_false_quote(word, size, FALSE_QUOTE_DOUBLE) > 0 ||
	     text_false_quote(word + name, size - name, FALSE_QUOTE_DOUBLE) > 0)) {
		place_expected(place, word, "a closing quote");
		return NULL;
	}
	if (quoted.length == 0 && word[plain] == '"') {
		place_expected(place, word, "the whole word in quotes: \"WORD\"");
		return NULL;
	}
	*at += quoted.length > 0 ? name + quoted.length : plain;
	char *copy = quoted.length > 0 ? arena_printf(arena, "%.*s%.*s", (int)name, word,
						      (int)(quoted.length - 2 * quoted.quote),
						      word + name + quoted.quote)
				       : arena_strndup(arena, word, plain);
	if (!copy)
		place_wrong(place, "out of memory");
	return copy;
}

bool words_split(struct arena *arena, const struct place *place, const char *value,
		 struct words *words)
{
	size_t at = 0;
	*words = (struct words){0};
	for (;;) {
		while (blank(value[at]))
			at++;
		if (!value[at])
			return true;
		if (words->count == LINE_WORDS_MAX)
			return place_wrong(place, "found more than %u words, expected fewer",
					   LINE_WORDS_MAX);

		char *word = value[at] == '"' ? quoted_word(arena, place, value, &at)
					      : other_word(arena, place, value, &at);
		if (!word)
			return false;
		if (!words_add(arena, words, word))
			return place_wrong(place, "out of memory");
	}
}

/* Of the word at the start of a list. */
static size_t list_word_length(const char *text)
{
	size_t length = simply_quoted(text, strlen(text), BLANKS SEPARATORS).length;

	if (length > 0)
		return length;
	if (text[0] == '"') {
		for (length = 1; text[length] && text[length] != '"'; length++)
			length += text[length] == '\\' && text[length + 1];
		return length + (text[length] == '"');
	}
	length = strcspn(text, BLANKS SEPARATORS);
	while (text[0] == '/' && text[length] && !blank(text[length]) &&
	       !strchr(BLANKS SEPARATORS "/*", text[length + 1]))
		length += 1 + strcspn(text + length + 1, BLANKS SEPARATORS);
	return length;
}

char *list_without_commas(struct arena *arena, const char *value)
{
	char *copy = arena_strndup(arena, value, strlen(value));

	for (char *at = copy; at && *at;) {
		if (strchr(BLANKS SEPARATORS, *at))
			*at++ = ' ';
		else
			at += list_word_length(at);
	}
	return copy;
}

bool words_have(const struct words *words, const char *word)
{
	return str_is_among(word, (const char *const *)words->word, words->count);
}
