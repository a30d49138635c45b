/*
 * The one lexer of all configuration files (services, profiles, cluster.conf, node.conf).
 *
 *   file     = { line "\n" }                at most FILE_BYTES_MAX bytes of text (text.h)
 *   line     = [ pair | section ] [ comment ]
 *   pair     = key "=" value                key = [a-z][a-z0-9-]*; blanks around "=" do not count
 *   section  = "[" kind " " name "]"        only in cluster.conf
 *   comment  = "#" …                        at the start of a line or after a blank, outside quotes
 *   value    = { word blank }               a word with blanks, "#" or nothing in it is written
 *                                           "…", with \" and \\ inside, or '…'; a pair of
 *                                           typographic quotes counts as '…'
 *
 * A backslash at its end ties a line to the next; together they have at most LINE_BYTES_MAX bytes.
 * Files written by hand or by other programs' habits mean the same: Private_Tmp is private-tmp, and
 * quotes around a single word are not needed.
 *
 * Wrong lines are reported and skipped, so that one run shows every mistake; a file that is no text
 * is refused whole.
 */
#ifndef SUPERVISOR_SYNTAX_LINES_H
#define SUPERVISOR_SYNTAX_LINES_H

#include <stdbool.h>
#include <stddef.h>

#include "src/base/arena.h"
#include "src/syntax/report.h"
#include "src/syntax/types.h"

#define SMALL_ALPHANUMERIC "abcdefghijklmnopqrstuvwxyz0123456789" /* for strspn(3) */
#define ALPHANUMERIC	   SMALL_ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

#define LINE_BYTES_MAX (64u * 1024u)
#define FILE_BYTES_MAX (1000u * 1024u)
#define LINE_WORDS_MAX 4096u

/* Where a value stands, for messages. */
struct place {
	struct config_report *report;
	const char *file;
	int line;
	const char *key;
};

/* Reports "FILE:LINE: KEY: found "FOUND", expected EXPECTED"; always false, so that a parser can
 * return it. */
bool place_expected(const struct place *place, const char *found, const char *expected_fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* Reports "FILE:LINE: KEY: TEXT"; always false. */
bool place_wrong(const struct place *place, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

enum line_kind { LINE_PAIR, LINE_SECTION };

struct line {
	enum line_kind kind;
	int number;	   /* from 1; of several that are tied together the first */
	const char *key;   /* LINE_SECTION: its kind, e.g. "node" */
	const char *value; /* trimmed, without the comment, never empty; LINE_SECTION: its name */
	bool was_quoted;   /* LINE_PAIR: it is one word, and its quotes are gone */
};

struct lines {
	struct arena *arena;
	struct config_report *report;
	const char *file;
	const char *text;
	size_t size, at;
	int number;
};

/*
 * `text` need not end with NUL or newline; it must live while the reader does. Keys and values go
 * to the arena. False when the file is refused as a whole, which has been reported: it is too big,
 * or no text.
 */
bool lines_init(struct lines *lines, struct arena *arena, struct config_report *report,
		const char *file, const char *text, size_t size);
/* The next good line; false at the end. */
bool lines_next(struct lines *lines, struct line *line);

/* Spells a key in the one way in which keys are known: private-tmp. */
void key_spell(char *key);

/* Splits a value into words, quotes removed. False when something was reported. */
bool words_split(struct arena *arena, const struct place *place, const char *value,
		 struct words *words);
/* A copy with blanks for the commas and semicolons between words. One within the name of a path
 * stays: "/a,b" is one word, "/a,/b" are two. NULL with errno ENOMEM. */
char *list_without_commas(struct arena *arena, const char *value);
/* Appends a word that lives in the arena to words that are empty or were all added so. False with
 * errno ENOMEM, also for a NULL that failed so. */
bool words_add(struct arena *arena, struct words *words, char *word);
bool words_have(const struct words *words, const char *word);
/* All of them with single blanks between; NULL with errno ENOMEM. */
const char *words_join(struct arena *arena, const struct words *words);

#endif
