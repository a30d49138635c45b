#include "services/sites/database/dumps/dump_reader.h"

#include <ctype.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "src/base/log.h"

#define READ_BYTES ((size_t)64 * 1024)

/* Commands of the client that reach files, programs or other servers. */
#define REFUSED_COMMANDS "connect edit pager source system tee"
/* Commands of the client that need no delimiter. */
#define LINE_COMMANDS "charset exit nowarning quit use warnings"

static unsigned long line_at(const struct sql_reader *reader, size_t at)
{
	unsigned long line = reader->lines_before + 1;

	for (size_t i = 0; i < at; i++)
		line += reader->text[i] == '\n';
	return line;
}

static void fail(struct sql_reader *reader, size_t at, const char *why)
{
	if (reader->is_program)
		return;
	if (!reader->failed)
		log_warnx("line %lu: %s", line_at(reader, at), why);
	reader->failed = true;
}

static bool read_more(struct sql_reader *reader)
{
	if (reader->failed || feof(reader->from))
		return false;
	if (reader->filled > reader->limit) {
		fail(reader, reader->first.at < reader->filled ? reader->first.at : 0,
		     SQL_TOO_LONG);
		return false;
	}
	if (reader->text != reader->buffer)
		memmove(reader->buffer, reader->text, reader->filled);
	reader->text = reader->buffer;
	if (reader->filled + READ_BYTES > reader->room) {
		const size_t room = 2 * reader->filled + READ_BYTES;
		char *larger = realloc(reader->buffer, room);
		if (!larger) {
			fail(reader, 0, "no memory for this statement");
			return false;
		}
		reader->text = reader->buffer = larger;
		reader->room = room;
	}
	const size_t got = fread(reader->text + reader->filled, 1, READ_BYTES, reader->from);
	reader->filled += got;
	if (ferror(reader->from))
		fail(reader, reader->filled, "the input cannot be read");
	return got > 0;
}

/* The byte at an offset, or EOF. */
static inline int peek(struct sql_reader *reader, size_t at)
{
	if (reader->is_program && at >= reader->length - strlen(SQL_PROGRAM_END))
		return EOF;
	while (at >= reader->filled)
		if (!read_more(reader))
			return EOF;
	return (unsigned char)reader->text[at];
}

static inline bool has(struct sql_reader *reader, size_t at, const char *text)
{
	for (; *text; text++)
		if (peek(reader, at++) != (unsigned char)*text)
			return false;
	return true;
}

static size_t end_of_line(struct sql_reader *reader, size_t at)
{
	while (peek(reader, at) != EOF && peek(reader, at) != '\n')
		at++;
	return at;
}

static size_t end_of_comment(struct sql_reader *reader, size_t start)
{
	size_t at = start + 2;

	for (; peek(reader, at) != EOF; at++)
		if (has(reader, at, "*/"))
			return at + 2;
	fail(reader, start, "the file is cut off: this comment has no end");
	return at;
}

static size_t end_of_quote(struct sql_reader *reader, size_t start)
{
	const int quote = peek(reader, start);
	const bool escapes = quote != '`' && !reader->raw_strings;
	size_t at = start + 1;

	for (int c; (c = peek(reader, at)) != EOF; at++) {
		if (c == quote && peek(reader, at + 1) != quote)
			return at + 1;
		at += c == quote || (c == '\\' && escapes && peek(reader, at + 1) != EOF);
	}
	fail(reader, start, "the file is cut off: this quote has no end");
	return at;
}

static bool is_word(int c)
{
	return c >= 0x80 || isalnum(c) || c == '_' || c == '$';
}

static struct sql_token scan_comment(struct sql_reader *reader, size_t at)
{
	size_t end = at + 2 + (peek(reader, at + 2) == 'M');

	/* Version 999999 is mariadb-dump's way to turn on the client's sandbox. */
	if (peek(reader, end) != '!' || has(reader, end, "!999999\\- "))
		return (struct sql_token){SQL_COMMENT, at, end_of_comment(reader, at)};
	while (isdigit(peek(reader, ++end)))
		;
	return (struct sql_token){SQL_MARK, at, end};
}

static struct sql_token scan_backslash(struct sql_reader *reader, size_t at)
{
	if (has(reader, at, "\\g") || has(reader, at, "\\G"))
		return (struct sql_token){SQL_END, at, at + 2};
	if (!has(reader, at, "\\N"))
		fail(reader, at, "found a command of the client (a backslash), expected SQL");
	return (struct sql_token){SQL_SYMBOL, at, at + 1};
}

struct sql_token sql_token(struct sql_reader *reader, size_t at)
{
	const int c = at < reader->length ? peek(reader, at) : EOF;
	size_t end = at + 1;

	if (c == EOF)
		return (struct sql_token){SQL_END, at, at};
	if (c == '\\')
		return scan_backslash(reader, at);
	if (has(reader, at, reader->delimiter))
		return (struct sql_token){SQL_END, at, at + strlen(reader->delimiter)};
	if (isspace(c))
		return (struct sql_token){SQL_SPACE, at, end};
	if (c == '#' ||
	    (has(reader, at, "--") && (at < reader->first.at || peek(reader, at + 2) <= ' ')))
		return (struct sql_token){SQL_COMMENT, at, end_of_line(reader, at)};
	if (has(reader, at, "/*"))
		return scan_comment(reader, at);
	if (has(reader, at, "*/") && peek(reader, at + 2) != '*')
		return (struct sql_token){SQL_MARK, at, at + 2};
	if (c == '`' || c == '\'' || c == '"')
		return (struct sql_token){c == '`' ? SQL_NAME : SQL_STRING, at,
					  end_of_quote(reader, at)};
	if (c == '\0')
		fail(reader, at,
		     "found a NUL byte, expected SQL as text (UTF-16 must be converted)");
	if (!is_word(c))
		return (struct sql_token){SQL_SYMBOL, at, end};
	while (is_word(peek(reader, end)) && !has(reader, end, reader->delimiter))
		end++;
	return (struct sql_token){SQL_WORD, at, end};
}

struct sql_token sql_next(struct sql_reader *reader, struct sql_token token)
{
	do
		token = sql_token(reader, token.end);
	while (token.kind <= SQL_MARK);
	return token;
}

bool sql_is(const struct sql_reader *reader, struct sql_token token, const char *words)
{
	if (token.kind != SQL_WORD && token.kind != SQL_SYMBOL)
		return false;
	for (size_t length; *words; words += length + (words[length] == ' ')) {
		length = strcspn(words, " ");
		if (length == token.end - token.at &&
		    strncasecmp(reader->text + token.at, words, length) == 0)
			return true;
	}
	return false;
}

bool sql_name(const struct sql_reader *reader, struct sql_token token, char name[SQL_NAME_BYTES])
{
	const bool quoted = token.kind == SQL_NAME || token.kind == SQL_STRING;
	size_t used = 0;

	if ((quoted || token.kind == SQL_WORD) && token.end - token.at < SQL_NAME_BYTES)
		for (size_t i = token.at + quoted; i + quoted < token.end; i++) {
			name[used++] = reader->text[i];
			i += quoted && reader->text[i] == reader->text[token.at];
		}
	name[used] = '\0';
	return name[0] != '\0';
}

/* DELIMITER and its argument. Returns the end of the line. */
static size_t set_delimiter(struct sql_reader *reader)
{
	const size_t end = end_of_line(reader, reader->first.end);
	size_t at = reader->first.end, length = 0;

	while (at < end && isspace(peek(reader, at)))
		at++;
	while (at + length < end && !isspace(peek(reader, at + length)))
		length++;
	if (length > 2 && strchr("'\"`", reader->text[at])) {
		at++;
		length -= 2;
	}
	if (length == 0 || length >= sizeof(reader->delimiter) || reader->text[at] == '\0') {
		fail(reader, at, "expected a delimiter of 1 to 15 bytes after DELIMITER");
		return end;
	}
	memcpy(reader->delimiter, reader->text + at, length);
	reader->delimiter[length] = '\0';
	return end;
}

/* The last statement needs no delimiter, but it must not be visibly incomplete. */
static size_t end_of_statement(struct sql_reader *reader)
{
	const bool one_line = sql_is(reader, reader->first, LINE_COMMANDS);
	struct sql_token token = reader->first, last = token;
	long open = 0;

	for (; token.kind != SQL_END; token = sql_token(reader, token.end)) {
		if (one_line && reader->text[token.at] == '\n')
			return token.at;
		if (token.kind == SQL_SYMBOL)
			open += (reader->text[token.at] == '(') - (reader->text[token.at] == ')');
		if (token.kind > SQL_MARK)
			last = token;
	}
	if (token.at == token.end && (open > 0 || sql_is(reader, last, ",")))
		fail(reader, reader->first.at, "the file is cut off: this statement has no end");
	return token.end;
}

/* Its text is as the site wrote it, in any sql_mode. So only what follows it shows its end. */
static size_t end_of_program(struct sql_reader *reader)
{
	size_t at = reader->first.end;

	for (; peek(reader, at) != EOF; at++) {
		if (has(reader, at, SQL_PROGRAM_END "\nDELIMITER ;\n/*!50003 SET ") ||
		    has(reader, at, SQL_PROGRAM_END "\n/*!50003 SET ")) {
			reader->is_program = true;
			return at + strlen(SQL_PROGRAM_END);
		}
	}
	fail(reader, reader->first.at, "the file is cut off: this program has no end");
	return at;
}

int sql_read(struct sql_reader *reader)
{
	if (!reader->delimiter[0]) {
		reader->delimiter[0] = ';';
		reader->length = has(reader, 0, "\xef\xbb\xbf") ? 3 : 0; /* a byte order mark */
	}
	if (reader->length > 0) {
		reader->lines_before = line_at(reader, reader->length) - 1;
		reader->text += reader->length;
		reader->filled -= reader->length;
	}
	reader->is_program = false;
	reader->length = reader->first.at = SIZE_MAX;
	reader->first = sql_next(reader, (struct sql_token){0});
	reader->line = line_at(reader, reader->first.at);
	if (sql_is(reader, reader->first, REFUSED_COMMANDS))
		fail(reader, reader->first.at, "found a command of the client, expected SQL");
	if (sql_is(reader, reader->first, "delimiter"))
		reader->length = set_delimiter(reader);
	else if (reader->own_dump && strcmp(reader->delimiter, SQL_PROGRAM_END) == 0 &&
		 sql_is(reader, reader->first, "create"))
		reader->length = end_of_program(reader);
	else
		reader->length = end_of_statement(reader);
	return reader->failed ? -1 : reader->length > 0;
}

void sql_reader_free(struct sql_reader *reader)
{
	free(reader->buffer);
}
