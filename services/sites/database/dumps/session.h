/*
 * One connection that reads a database, through MariaDB's client. Unlike client.h it returns rows
 * of any size as the server's own bytes, and survives a failed statement.
 *
 * The first error stays: all later statements are skipped, and have no rows. session_close() prints
 * it. A lack of memory ends the process.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_SESSION_H
#define SUPERVISOR_SERVICES_DATABASE_SESSION_H

#include "services/sites/database/client.h"
#include "src/base/arena.h"

/* The server's numbers. */
enum {
	ERROR_NO_TABLE = 1146,
	ERROR_NO_KEY = 1176,
	ERROR_LOCK_TIMEOUT = 1205,
	ERROR_DEADLOCK = 1213,
	ERROR_NO_ROUTINE = 1305,
	ERROR_NO_VIEW = 1347,
	ERROR_NO_EVENT = 1539,
};

struct session {
	const char *mode;    /* the sql_mode of the next statements */
	const char *subject; /* what they read, for the message */
	int error;	     /* 0: none. Negative: it is not the server's */

	const char *database;
	pid_t pid;
	FILE *to, *from;
	char *line, *rest, message[1024];
	size_t room;
	bool has_rows;
};

struct field {
	const char *text; /* it also ends with a NUL. SQL's NULL is "NULL" */
	size_t bytes;
};

/* The time zone is UTC, and a lock is awaited for five minutes. */
void session_open(struct session *session, const struct database *database);
/* -1 with a message printed, if there was an error. */
int session_close(struct session *session);

/* Sends one statement. Read all its rows. The first field of a row must not be empty. */
[[gnu::format(printf, 2, 3)]] void session_ask(struct session *session, const char *format, ...);
bool session_next_row(struct session *session);
/* The next one of this row, valid until the next row. Empty after the last. */
struct field session_field(struct session *session);
/* Skips the rows. */
void session_finish(struct session *session);
/* All rows, each with so many fields. NULL ends the list. */
char ***session_rows(struct session *session, struct arena *arena, size_t fields);

[[gnu::format(printf, 2, 3)]] void session_fail(struct session *session, const char *format, ...);
/* Whether that is the error. If so, the session goes on. */
bool session_forgive(struct session *session, int error);

/* The name of a table or another object, for a statement. */
struct sql_text {
	char text[512];
};
struct sql_text session_identifier(const char *name);
struct sql_text session_literal(const char *name);
/* For a comment. */
struct sql_text session_printable(const char *name);
/* For a message: DATABASE.NAME. */
struct sql_text session_title(const struct session *session, const char *name);

#endif
