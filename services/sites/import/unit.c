#include "services/sites/import/unit.h"

#include <string.h>

#include "src/syntax/lines.h"
#include "src/syntax/text.h"

#define BLANKS " \t"

/* The next line with what `\` ties to it, comments in between left out, or NULL at the end. */
static char *next_line(struct unit *unit, const char **at, int *number)
{
	char *line = NULL;

	for (bool more = true; more && **at;) {
		size_t length = strcspn(*at, "\n");
		const char *from = *at;
		*at += length + ((*at)[length] == '\n');
		++*number;
		if (line && strchr("#;", from[strspn(from, BLANKS)]) && length > 0)
			continue;
		more = length > 0 && from[length - 1] == '\\';
		line = arena_printf(unit->arena, "%s%s%.*s", line ? line : "", line ? " " : "",
				    (int)(length - more), from);
		if (!line)
			return NULL;
	}
	return line;
}

static char *trim(char *text)
{
	text += strspn(text, BLANKS);
	for (size_t length = strlen(text); length > 0 && strchr(BLANKS, text[length - 1]); length--)
		text[length - 1] = '\0';
	return text;
}

static void forget(struct unit *unit, const char *key)
{
	size_t kept = 0;

	for (size_t i = 0; i < unit->count; i++)
		if (strcmp(unit->line[i].key, key) != 0)
			unit->line[kept++] = unit->line[i];
	unit->count = kept;
}

bool unit_read(struct unit *unit, struct config_report *report, const char *text, size_t size)
{
	const char *section = NULL,
		   *plain = text_plain(unit->arena, report, unit->file, text, &size),
		   *at = plain ? arena_strndup(unit->arena, plain, size) : NULL;
	int number = 0, first = 1;

	unit->count = 0;
	for (char *line; at && (line = next_line(unit, &at, &number)); first = number + 1) {
		line = trim(line);
		char *equals = strchr(line, '=');
		if (strchr("#;", line[0])) /* an empty line, too */
			continue;
		if (line[0] == '[') {
			section = arena_strndup(unit->arena, line + 1, strcspn(line + 1, "]"));
			continue;
		}
		if (!equals || !section || unit->count == UNIT_LINES_MAX) {
			config_report_add(
				report, unit->file, first,
				"found \"%s\", expected KEY=VALUE in a [Section] of a unit "
				"of systemd, at most %d of them",
				line, UNIT_LINES_MAX);
			return false;
		}
		*equals = '\0';
		const struct unit_line read = {section, trim(line), trim(equals + 1), first};
		if (*read.value)
			unit->line[unit->count++] = read;
		else
			forget(unit, read.key);
	}
	return at != NULL;
}

const char *unit_value(const struct unit *unit, const char *key)
{
	for (size_t i = unit->count; i-- > 0;)
		if (strcmp(unit->line[i].key, key) == 0)
			return unit->line[i].value;
	return NULL;
}

void unit_join(struct unit *unit, const char *key)
{
	struct unit_line *before = NULL;

	for (size_t i = 0; i < unit->count; i++) {
		struct unit_line *line = &unit->line[i];
		if (strcmp(line->key, key) != 0)
			continue;
		const char *both =
			before ? arena_printf(unit->arena, "%s %s", before->value, line->value)
			       : NULL;
		line->value = both ? both : line->value;
		before = line;
	}
}

bool unit_yes(const struct unit *unit, const char *key)
{
	const char *value = unit_value(unit, key);

	return value && (strcmp(value, "yes") == 0 || strcmp(value, "true") == 0 ||
			 strcmp(value, "on") == 0 || strcmp(value, "1") == 0);
}

static char unescaped(char letter)
{
	switch (letter) {
	case 'n':
		return '\n';
	case 't':
		return '\t';
	case 's':
		return ' ';
	default:
		return letter;
	}
}

/* Takes one word from *at into `word`, which has room for all that is left. */
static void take_word(const char **at, char *word)
{
	char quote = '\0';

	for (; **at && (quote || !strchr(BLANKS, **at)); ++*at) {
		if (**at == quote && quote)
			quote = '\0';
		else if (!quote && (**at == '"' || **at == '\''))
			quote = **at;
		else if (**at == '\\' && (*at)[1])
			*word++ = unescaped(*++*at);
		else
			*word++ = **at;
	}
	*word = '\0';
}

bool unit_words(struct arena *arena, const char *value, struct words *words)
{
	*words = (struct words){0};
	for (const char *at = value + strspn(value, BLANKS); *at; at += strspn(at, BLANKS)) {
		char *word = arena_alloc(arena, strlen(at) + 1);
		if (!word)
			return false;
		take_word(&at, word);
		if (!words_add(arena, words, word))
			return false;
	}
	return true;
}
