#include "src/syntax/expand.h"

#include <stdio.h>
#include <string.h>

#include "src/syntax/text.h"

/* A growing text; `failed` once it would be too long or memory was short. */
struct text {
	struct arena *arena;
	char *start;
	size_t used, size, most;
	bool failed;
};

static void text_add(struct text *text, const char *bytes, size_t count)
{
	if (text->failed || count > text->most - text->used) {
		text->failed = true;
		return;
	}
	if (text->used + count + 1 > text->size) {
		size_t size = text->size ? text->size : 64;
		while (size < text->used + count + 1)
			size *= 2;
		char *grown = arena_alloc(text->arena, size);
		if (!grown) {
			text->failed = true;
			return;
		}
		if (text->used > 0)
			memcpy(grown, text->start, text->used);
		text->start = grown;
		text->size = size;
	}
	memcpy(text->start + text->used, bytes, count);
	text->used += count;
	text->start[text->used] = 0;
}

static bool join(const struct expander *e, const char *separator, struct value *value)
{
	struct text text = {.arena = e->arena, .most = LINE_BYTES_MAX};
	text_add(&text, "", 0);
	for (size_t i = 0; i < value->words.count; i++) {
		if (i > 0)
			text_add(&text, separator, strlen(separator));
		text_add(&text, value->words.word[i], strlen(value->words.word[i]));
	}
	if (text.failed)
		return place_wrong(e->place, "found a list too long to be joined");
	*value = (struct value){0};
	return words_add(e->arena, &value->words, text.start) ||
	       place_wrong(e->place, "out of memory");
}

/* `name` as between the braces, perhaps with ":TEXT". */
static bool look_up(const struct expander *e, const char *name, struct value *value)
{
	const char *separator = strchr(name, ':');

	*value = (struct value){0};
	snprintf(value->name, sizeof(value->name), "%.*s", (int)strcspn(name, ":"), name);
	if (!e->scope->read(e, value))
		return false;
	if (!separator)
		return true;
	return value->list
		       ? join(e, separator + 1, value)
		       : place_wrong(e->place,
				     "%%{%s}: found a single value, expected a list before \":\"",
				     value->name);
}

/*
 * The variable at text[0] = '%'. *length: bytes it takes. `name` gets what is between the braces,
 * "" for %% and %i, whose value is in *literal.
 */
static bool scan(const struct expander *e, const char *text, size_t size, size_t *length,
		 char name[VARIABLE_BYTES], const char **literal)
{
	*name = 0;
	*length = 2;
	if (size >= 2 && text[1] == '%') {
		*literal = "%";
		return true;
	}
	if (size >= 2 && text[1] == 'i') {
		*literal = e->scope->instance;
		return *literal ||
		       place_wrong(e->place, "%%i: found in a service that has no instance");
	}
	const char *end = size >= 2 && text[1] == '{' ? memchr(text, '}', size) : NULL;
	size_t inner = end ? (size_t)(end - text) - 2 : 0;
	if (!end || inner == 0 || inner >= VARIABLE_BYTES) {
		char found[16];
		snprintf(found, sizeof(found), "%.*s", (int)(size < 12 ? size : 12), text);
		return place_expected(e->place, found, "%%%%, %%i or %%{NAME}");
	}
	memcpy(name, text + 2, inner);
	name[inner] = 0;
	*length = inner + 3;
	return true;
}

/* The values of the variables in a text. */
struct values {
	struct value list;   /* the text is repeated over it; list.list is false if there is none */
	struct words single; /* the others, in their order */
};

static bool read_values(const struct expander *e, const char *text, size_t size,
			struct values *values)
{
	struct value *list = &values->list;
	char name[VARIABLE_BYTES];
	*values = (struct values){0};
	for (size_t at = 0; at < size;) {
		size_t length = 1;
		if (text[at] == '%') {
			const char *literal;
			struct value value = {0};
			if (!scan(e, text + at, size - at, &length, name, &literal))
				return false;
			if (*name && !look_up(e, name, &value))
				return false;
			if (value.list && list->list && strcmp(name, list->name) != 0)
				return place_wrong(
					e->place,
					"found two lists, %%{%s} and %%{%s}, expected one",
					list->name, name);
			if (value.list)
				*list = value;
			else if (*name &&
				 !words_add(e->arena, &values->single, value.words.word[0]))
				return place_wrong(e->place, "out of memory");
		}
		at += length;
	}
	return true;
}

/* Text with its variables replaced, the list by its word number `index`. */
static void replace(const struct expander *e, const char *text, size_t size,
		    const struct values *values, size_t index, struct text *out)
{
	const struct value *list = &values->list;
	size_t next = 0;
	char name[VARIABLE_BYTES];
	for (size_t at = 0; at < size && !out->failed;) {
		const char *percent = memchr(text + at, '%', size - at);
		size_t plain = percent ? (size_t)(percent - text) - at : size - at;
		text_add(out, text + at, plain);
		at += plain;
		if (!percent)
			return;

		size_t length = 0;
		const char *literal = "";
		if (!scan(e, text + at, size - at, &length, name, &literal))
			return;
		if (list->list && strcmp(name, list->name) == 0)
			literal = list->words.word[index];
		else if (*name)
			literal = values->single.word[next++];
		text_add(out, literal, strlen(literal));
		at += length;
	}
}

/* Adds text, expanded, to `out`: once, or once per element of its list. */
static bool expand_into(const struct expander *e, const char *text, size_t size, struct text *out)
{
	struct values values;
	if (!read_values(e, text, size, &values))
		return false;
	size_t count = values.list.list ? values.list.words.count : 1;
	for (size_t i = 0; i < count; i++)
		replace(e, text, size, &values, i, out);
	return true;
}

static bool expand_word(const struct expander *e, struct arena *arena, const char *word,
			struct words *out)
{
	struct values values;
	size_t size = strlen(word);
	if (!read_values(e, word, size, &values))
		return false;

	size_t count = values.list.list ? values.list.words.count : 1;
	for (size_t i = 0; i < count; i++) {
		struct text text = {.arena = e->arena, .most = LINE_BYTES_MAX};
		text_add(&text, "", 0);
		replace(e, word, size, &values, i, &text);
		if (text.failed)
			return place_wrong(e->place, "found a word that grows beyond %u bytes",
					   LINE_BYTES_MAX);
		if (out->count == LINE_WORDS_MAX)
			return place_wrong(e->place, "found more than %u words, expected fewer",
					   LINE_WORDS_MAX);
		if (!words_add(arena, out, arena_strndup(arena, text.start, text.used)))
			return place_wrong(e->place, "out of memory");
	}
	return true;
}

bool expand_words(struct arena *arena, struct arena *scratch, const struct place *place,
		  const struct expand_scope *scope, const struct words *in, struct words *out)
{
	const struct expander e = {scratch, place, scope};
	*out = (struct words){0};
	for (size_t i = 0; i < in->count; i++) {
		if (!expand_word(&e, arena, in->word[i], out))
			return false;
	}
	return true;
}

const char *expand_one(struct arena *arena, struct arena *scratch, const struct place *place,
		       const struct expand_scope *scope, const char *text)
{
	const struct expander e = {scratch, place, scope};
	struct values values;
	size_t size = strlen(text);
	if (!read_values(&e, text, size, &values))
		return NULL;
	if (values.list.list) {
		place_wrong(place, "found a list, expected a single value or %%{LIST:TEXT}");
		return NULL;
	}
	struct text out = {.arena = scratch, .most = LINE_BYTES_MAX};
	text_add(&out, "", 0);
	replace(&e, text, size, &values, 0, &out);
	if (out.failed) {
		place_wrong(place, "found a text that grows beyond %u bytes", LINE_BYTES_MAX);
		return NULL;
	}
	const char *copy = arena_strndup(arena, out.start, out.used);
	if (!copy)
		place_wrong(place, "out of memory");
	return copy;
}

/* The line at text[0], with its newline if it has one. */
static size_t line_length(const char *text, size_t size)
{
	const char *newline = memchr(text, '\n', size);
	return newline ? (size_t)(newline - text) + 1 : size;
}

/* Whether the line is nothing but "%{WORD…}", blanks aside; `inner`, if wanted, gets what follows
 * WORD. */
static bool is_mark(const char *line, size_t length, const char *word, char inner[VARIABLE_BYTES])
{
	size_t word_length = strlen(word);
	while (length > 0 && strchr(" \t\n", line[length - 1]))
		length--;
	while (length > 0 && (*line == ' ' || *line == '\t')) {
		line++;
		length--;
	}
	if (length < word_length + 3 || length - word_length - 3 >= VARIABLE_BYTES ||
	    memcmp(line, "%{", 2) != 0 || line[length - 1] != '}' ||
	    memcmp(line + 2, word, word_length) != 0)
		return false;
	size_t rest = length - word_length - 3;
	if (!inner)
		return rest == 0;
	memcpy(inner, line + 2 + word_length, rest);
	inner[rest] = 0;
	return !memchr(inner, '}', rest);
}

/* Lines without marks; e->place, which is `place`, is at the line before them. */
static bool expand_lines(const struct expander *e, struct place *place, const char *text,
			 size_t size, struct text *out)
{
	bool good = true;
	for (size_t at = 0, length; at < size && !out->failed; at += length) {
		const char *line = text + at;
		length = line_length(line, size - at);
		place->line++;
		if (is_mark(line, length, "end", NULL))
			good = place_wrong(place, "%%{end}: found without %%{each LIST}");
		else if (!expand_into(e, line, length, out))
			good = false;
	}
	return good;
}

/* The lines of a block, once for each element of `name`, which is their instance. */
static bool expand_block(const struct expander *e, struct place *place, char *name,
			 const char *text, size_t size, struct text *out)
{
	const int first = place->line;
	struct value list;
	bool good = look_up(e, name, &list);
	for (size_t i = 0; good && i < list.words.count && !out->failed; i++) {
		struct expand_scope scope = *e->scope;
		const struct expander each = {e->arena, place, &scope};
		scope.instance = list.words.word[i];
		place->line = first;
		good = expand_lines(&each, place, text, size, out);
	}
	return good;
}

/* Bytes up to the next line that is such a mark; size if there is none. */
static size_t find_mark(const char *text, size_t size, const char *word, char inner[VARIABLE_BYTES])
{
	size_t at = 0;
	while (at < size && !is_mark(text + at, line_length(text + at, size - at), word, inner))
		at += line_length(text + at, size - at);
	return at;
}

static int count_lines(const char *text, size_t size)
{
	int lines = 0;
	for (size_t at = 0; at < size; at += line_length(text + at, size - at))
		lines++;
	return lines;
}

const char *expand_template(struct arena *arena, struct arena *scratch,
			    struct config_report *report, const char *file,
			    const struct expand_scope *scope, const char *text, size_t size,
			    size_t *out_bytes)
{
	struct text out = {.arena = scratch, .most = TEMPLATE_BYTES_MAX};
	struct place place = {report, file, 0, "template"};
	const struct expander e = {scratch, &place, scope};
	bool good = true;

	if (size > FILE_BYTES_MAX) {
		config_report_add(report, file, 0, "found %zu bytes, expected at most %u", size,
				  FILE_BYTES_MAX);
		return NULL;
	}
	text = text_plain(scratch, report, file, text, &size);
	if (!text)
		return NULL;
	text_add(&out, "", 0);
	for (size_t at = 0; at < size && !out.failed;) {
		char name[VARIABLE_BYTES];
		size_t plain = find_mark(text + at, size - at, "each ", name);
		good &= expand_lines(&e, &place, text + at, plain, &out);
		at += plain;
		if (at == size)
			break;
		place.line++;
		at += line_length(text + at, size - at);
		size_t block = find_mark(text + at, size - at, "end", NULL);
		const int line = place.line;
		if (at + block == size) {
			good = place_wrong(&place, "%%{each %s}: found no line %%{end} after it",
					   name);
			break;
		}
		good &= expand_block(&e, &place, name, text + at, block, &out);
		place.line = line + count_lines(text + at, block) + 1;
		at += block;
		at += line_length(text + at, size - at);
	}
	if (out.failed)
		good = place_wrong(&place, "grows beyond %u bytes", TEMPLATE_BYTES_MAX);
	if (!good)
		return NULL;
	*out_bytes = out.used;
	const char *copy = arena_strndup(arena, out.start, out.used);
	if (!copy)
		place_wrong(&place, "out of memory");
	return copy;
}
