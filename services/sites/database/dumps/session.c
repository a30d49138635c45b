#include "services/sites/database/dumps/session.h"

#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/subprocess.h"

/* The reader of a dump can be slow. A site's limit for one statement is for its pages. */
#define SETTINGS                                                                     \
	"SET NAMES utf8mb4, character_set_results = binary, sql_mode = '', "         \
	"time_zone = '+00:00', sql_quote_show_create = ON, max_statement_time = 0, " \
	"lock_wait_timeout = 300, net_write_timeout = 3600, wait_timeout = 3600;\n"  \
	"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY;\nDELIMITER //\n"

/*
 * The statement is in hexadecimal, so the client interprets no name that a site has chosen. A line
 * with an empty first field ends the rows, and has the result.
 */
#define BEFORE_STATEMENT                                                                 \
	"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION "                        \
	"GET DIAGNOSTICS CONDITION 1 @error = MYSQL_ERRNO, @message = MESSAGE_TEXT; "    \
	"SET @error = -1, @message = 'the statement was interrupted', sql_mode = '%s'; " \
	"EXECUTE IMMEDIATE X'"
#define AFTER_STATEMENT "'; SET @error = 0; END//\nSELECT '', @error, @message//\n"

void session_open(struct session *session, const struct database *database)
{
	const char *host = database->host;
	const char *const argument[] = {CLIENT,
					CLIENT_OPTIONS,
					host ? "--host" : "--socket",
					host ? host : database->socket,
					"--user",
					host ? database_user(database) : "root",
					"--batch",
					"--quick",
					"--unbuffered",
					"--skip-column-names",
					"--skip-reconnect",
					"--skip-print-query-on-error",
					"--max-allowed-packet=256M",
					"--default-character-set=binary",
					"--database",
					database->name,
					NULL};
	int in[2];

	*session =
		(struct session){.mode = "", .subject = "the database", .database = database->name};
	if (pipe2(in, O_CLOEXEC) < 0)
		fatal("make a pipe");
	const int out =
		subprocess_open(&(struct subprocess){.argv = (char *const *)(uintptr_t)argument,
						     .input = in[0],
						     .flags = SUBPROCESS_TIED},
				&session->pid);
	if (out < 0)
		fatal("start " CLIENT);
	close(in[0]);
	signal(SIGPIPE, SIG_IGN);
	session->to = allocated(fdopen(in[1], "w"));
	session->from = allocated(fdopen(out, "r"));
	fputs(SETTINGS, session->to);
}

int session_close(struct session *session)
{
	if (session->has_rows)
		kill(session->pid, SIGKILL); /* it would read them all */
	fclose(session->to);
	fclose(session->from);
	subprocess_wait(session->pid);
	free(session->line);
	if (session->error)
		log_warnx("%s", client_printable(session->message));
	return session->error ? -1 : 0;
}

void session_fail(struct session *session, const char *format, ...)
{
	va_list arguments;

	if (session->error)
		return;
	session->error = -1;
	va_start(arguments, format);
	vsnprintf(session->message, sizeof(session->message), format, arguments);
	va_end(arguments);
}

bool session_forgive(struct session *session, int error)
{
	if (session->error != error)
		return false;
	session->error = 0;
	return true;
}

void session_ask(struct session *session, const char *format, ...)
{
	va_list arguments;
	char *statement = nullptr;

	if (session->error)
		return;
	va_start(arguments, format);
	const int bytes = vasprintf(&statement, format, arguments);
	va_end(arguments);
	if (bytes < 0)
		fatal("make a statement");
	fprintf(session->to, BEFORE_STATEMENT, session->mode);
	for (int i = 0; i < bytes; i++)
		fprintf(session->to, "%02x", (unsigned char)statement[i]);
	fputs(AFTER_STATEMENT, session->to);
	fflush(session->to); /* if the client has ended, there is no response */
	free(statement);
	session->has_rows = true;
}

bool session_next_row(struct session *session)
{
	if (session->error || !session->has_rows)
		return false;
	const ssize_t bytes = getline(&session->line, &session->room, session->from);
	if (bytes <= 0 || session->line[bytes - 1] != '\n') {
		session_fail(session, "cannot read %s: the connection has ended", session->subject);
		return false;
	}
	session->line[bytes - 1] = '\0';
	session->rest = session->line;
	if (*session->line != '\t')
		return true;
	session->has_rows = false;
	session->rest++;
	const int error = (int)strtol(session_field(session).text, nullptr, 10);
	if (error)
		session_fail(session, "cannot read %s: %s", session->subject,
			     session_field(session).text);
	session->error = error;
	return false;
}

/* With --batch, the client escapes NUL, tab, newline and backslash. */
struct field session_field(struct session *session)
{
	char *const text = strsep(&session->rest, "\t");

	if (!text)
		return (struct field){"", 0};
	char *end = strchrnul(text, '\\');
	for (const char *at = end; *at; at++) {
		char c = *at;
		if (c == '\\' && at[1]) {
			c = *++at;
			c = (char)(c == '0' ? '\0' : c == 't' ? '\t' : c == 'n' ? '\n' : c);
		}
		*end++ = c;
	}
	*end = '\0';
	return (struct field){text, (size_t)(end - text)};
}

void session_finish(struct session *session)
{
	while (session_next_row(session))
		;
}

char ***session_rows(struct session *session, struct arena *arena, size_t fields)
{
	char ***rows = nullptr;

	for (size_t count = 0;; count++) {
		rows = allocated(arena_grow(arena, rows, count, sizeof(*rows)));
		rows[count] = nullptr;
		if (!session_next_row(session))
			return rows;
		rows[count] = allocated(arena_alloc(arena, fields * sizeof(**rows)));
		for (size_t i = 0; i < fields; i++) {
			const struct field field = session_field(session);
			rows[count][i] = allocated(arena_strndup(arena, field.text, field.bytes));
		}
	}
}

/* A name has at most 64 characters of three bytes. */
#define NAME_BYTES_MAX 240

struct sql_text session_identifier(const char *name)
{
	struct sql_text quoted = {"`"};
	char *at = quoted.text + 1;

	for (size_t i = 0; name[i] && i < NAME_BYTES_MAX; i++) {
		if (name[i] == '`')
			*at++ = '`';
		*at++ = name[i];
	}
	*at = '`';
	return quoted;
}

struct sql_text session_literal(const char *name)
{
	char hex[2 * NAME_BYTES_MAX + 1];
	struct sql_text literal;

	sodium_bin2hex(hex, sizeof(hex), (const uint8_t *)name, strnlen(name, NAME_BYTES_MAX));
	snprintf(literal.text, sizeof(literal.text), "_utf8mb3 X'%s'", hex);
	return literal;
}

struct sql_text session_printable(const char *name)
{
	struct sql_text quoted = session_identifier(name);

	client_printable(quoted.text);
	return quoted;
}

struct sql_text session_title(const struct session *session, const char *name)
{
	struct sql_text title;

	snprintf(title.text, sizeof(title.text), "%s.%s", session->database, name);
	client_printable(title.text);
	return title;
}
