/*
 * Files as people's editors leave them. Windows ends lines with a carriage return and a newline,
 * and puts a byte order mark before the first one; both mean nothing, and are taken away here,
 * before anybody reads the text. What cannot be read as text is refused with its cause.
 */
#ifndef SUPERVISOR_SYNTAX_TEXT_H
#define SUPERVISOR_SYNTAX_TEXT_H

#include <stddef.h>

#include "src/base/arena.h"
#include "src/syntax/report.h"

/*
 * The text without a byte order mark, its lines ended by a newline alone; *size becomes its length.
 * It is `text` itself where nothing is to be changed, else a copy in the arena. NULL when it was
 * refused, which has been reported: it is not UTF-8, or has control characters other than tab.
 */
const char *text_plain(struct arena *arena, struct config_report *report, const char *file,
		       const char *text, size_t *size);

/*
 * How many bytes at the start of text[0..size) look like a blank and are none: the no-break spaces
 * of web pages and word processors, and characters of no width. 0: there is no such character.
 */
size_t text_false_blank(const char *text, size_t size);

/* The typographic quotes of word processors and web pages. Any two of a kind are a pair. */
enum false_quote { FALSE_QUOTE_SINGLE, FALSE_QUOTE_DOUBLE, FALSE_QUOTE_GUILLEMET, FALSE_QUOTES };

/* The length of the quote of that kind at the start of text[0..size); 0: there is none. */
size_t text_false_quote(const char *text, size_t size, enum false_quote kind);
bool text_has_false_quotes(const char *text);

#endif
