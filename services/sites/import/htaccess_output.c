/* The lines and notes that come of a .htaccess. Its text is a customer's, and stays text. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "services/sites/import/htaccess_file.h"
#include "src/base/log.h"
#include "src/base/utf8.h"
#include "src/clusterfile/parse.h"
#include "src/syntax/lines.h"

#define LINES_MAX  2000 /* cluster.conf takes no more words for a key */
#define NOTE_BYTES 400

void *htaccess_need(void *allocated)
{
	if (!allocated)
		fatal("import");
	return allocated;
}

/* Puts question marks for what is no printable UTF-8. Returns whether all was. */
static bool make_printable(char *text)
{
	bool was = true;

	while (*text) {
		const size_t length = utf8_length(text);
		if (length > 0 && !utf8_is_control(text)) {
			text += length;
			continue;
		}
		was &= *text == '\t';
		*text = *text == '\t' ? ' ' : '?';
		text++;
	}
	return was;
}

static void append(struct htaccess_file *file, struct words *words, char *text)
{
	if (!words_add(file->arena, words, text))
		fatal("import");
}

/* False if it was the last note already. */
__attribute__((format(printf, 4, 0))) static bool add_note(struct htaccess_file *file,
							   const struct directive *directive,
							   const char *mark, const char *fmt,
							   va_list ap)
{
	struct words *notes = &file->site->notes;
	char why[NOTE_BYTES];

	if (file->dry)
		return false;
	vsnprintf(why, sizeof(why), fmt, ap);
	char *note = !directive ? TEXT(file, "%s: %s%s", file->name, mark, why)
				: TEXT(file, "%s:%d: %.40s %.80s%s: %s%s", file->name,
				       directive->number, directive->name, directive->text,
				       directive->name[0] == '<' ? ">" : "", mark, why);
	make_printable(note);
	if (notes->count > 0 && strcmp(notes->word[notes->count - 1], note) == 0)
		return false;
	append(file, notes, note);
	return true;
}

void htaccess_note(struct htaccess_file *file, const struct directive *directive, const char *fmt,
		   ...)
{
	va_list ap;

	va_start(ap, fmt);
	add_note(file, directive, "", fmt, ap);
	va_end(ap);
}

void htaccess_lose(struct htaccess_file *file, const struct directive *directive, const char *fmt,
		   ...)
{
	va_list ap;

	file->guards = true;
	va_start(ap, fmt);
	file->site->lost += add_note(file, directive, "NOT ENFORCED: ", fmt, ap);
	va_end(ap);
}

const char *htaccess_quote(struct htaccess_file *file, const char *word)
{
	if (*word && !word[strspn(word, ALPHANUMERIC "!$%&()*+-./:<=>?@[]^_{|}~")])
		return word;
	char *result = htaccess_need(arena_alloc(file->arena, 2 * strlen(word) + 3)), *to = result;
	*to++ = '"';
	for (; *word; word++) {
		if (strchr("\"\\", *word))
			*to++ = '\\';
		*to++ = *word;
	}
	*to = '"';
	return result;
}

/* The reader of cluster.conf is the judge. NULL: it takes the line. */
static const char *refusal(struct htaccess_file *file, const char *line)
{
	static const char before[] =
		"cluster = c\nvoters = n\n"
		"[node n]\nrole = data\naddress = 10.0.0.1/8\nkey = none\ndisk = /dev/a\n"
		"[address a]\naddress = 10.0.0.2/8\nrole = data\nprefer = n\n"
		"[share site.invalid]\naddress = a\n";
	static struct config_report report;
	struct arena arena = {0};
	const char *text = htaccess_need(arena_printf(&arena, "%s%s\n", before, line));

	report.count = 0;
	const bool taken = cluster_parse(&arena, "", text, strlen(text), &report) != NULL;
	arena_free(&arena);
	return taken ? NULL : TEXT(file, "%s", strchr(report.finding[0], ' ') + 1);
}

const char *htaccess_add(struct htaccess_file *file, const char *line, size_t same)
{
	struct words *lines = &file->site->lines;
	size_t at = 0;

	if (file->dry)
		return NULL;
	char *copy = TEXT(file, "%s", line);
	if (!make_printable(copy) || copy[strlen(copy) - 1] == '\\')
		return "it has characters that the cluster file does not take";
	while (at < lines->count && (same ? strncasecmp(lines->word[at], copy, same)
					  : strcmp(lines->word[at], copy)) != 0)
		at++;
	const char *why = at >= LINES_MAX ? "there are too many lines" : refusal(file, copy);
	if (!why && at < lines->count)
		lines->word[at] = copy;
	else if (!why)
		append(file, lines, copy);
	return why;
}

bool htaccess_say(struct htaccess_file *file, const struct directive *directive, const char *line,
		  size_t same)
{
	const char *why = htaccess_add(file, line, same);

	if (why)
		htaccess_note(file, directive, "%s", why);
	return !why;
}

void htaccess_comment(struct htaccess_file *file, const char *text)
{
	char *comment = TEXT(file, "# %s", text);

	make_printable(comment);
	append(file, &file->site->lines, comment);
}
