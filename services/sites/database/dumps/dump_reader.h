/*
 * Splits SQL into statements and tokens as the `mariadb` client does: it knows quotes, comments,
 * DELIMITER and \G. The client's other commands are errors. One statement is in memory at a time.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_READER_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_READER_H

#include <stddef.h>
#include <stdio.h>

#define SQL_TOO_LONG "found a statement that is longer than the server's max-allowed-packet"

#define SQL_PROGRAM_END ";;"

enum sql_kind {
	SQL_SPACE,
	SQL_COMMENT,
	SQL_MARK, /* the start or the end of a versioned comment, whose content is SQL */
	SQL_WORD,
	SQL_NAME, /* in backticks */
	SQL_STRING,
	SQL_SYMBOL,
	SQL_END, /* the delimiter; empty at the end of the input or of a line command */
};

struct sql_token {
	enum sql_kind kind;
	size_t at, end; /* offsets in the statement's text */
};

struct sql_reader {
	FILE *from;
	size_t limit;	  /* bytes of one statement */
	bool raw_strings; /* the caller has seen NO_BACKSLASH_ESCAPES */
	bool own_dump;	  /* the caller knows that the rest is a dump of ours */

	/* The current statement, with the comments before it and its delimiter. No NUL ends it. */
	char *text;
	size_t length;
	struct sql_token first; /* SQL_END: there are only comments */
	unsigned long line;	/* of `first` */
	bool is_program;	/* of an own dump; its tokens are a guess, and never an error */

	char *buffer, delimiter[16];
	size_t room, filled; /* `filled` counts from `text` */
	unsigned long lines_before;
	bool failed;
};

/* Moves to the next statement: 1. 0 at the end. -1 with a message printed. Set `from` and `limit`
 * before the first call, and all else to zero. */
int sql_read(struct sql_reader *reader);
void sql_reader_free(struct sql_reader *reader);

/* The token at an offset of the current statement. */
struct sql_token sql_token(struct sql_reader *reader, size_t at);
/* The next token that is no space, comment or mark. */
struct sql_token sql_next(struct sql_reader *reader, struct sql_token token);
/* Whether a word or symbol is one of `words`, which are separated by spaces. Case is ignored. */
bool sql_is(const struct sql_reader *reader, struct sql_token token, const char *words);

#define SQL_NAME_BYTES 256
/* The token without its quotes. False, and "": it is no word, name or string, or too long. */
bool sql_name(const struct sql_reader *reader, struct sql_token token, char name[SQL_NAME_BYTES]);

#endif
