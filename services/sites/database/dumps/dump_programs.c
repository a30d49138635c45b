#include "services/sites/database/dumps/dump_programs.h"

#include <string.h>

#include "services/sites/database/dumps/dump_reader.h"
#include "src/base/log.h"

/* The first comparison saves a search of all databases, but ignores case. */
#define IN_DATABASE(column) " WHERE " column " = DATABASE() AND BINARY " column " = DATABASE()"

/* dump_reader.c knows the end of a program by the beginning of this. */
#define RESET                                                                             \
	"/*!50003 SET sql_mode = " DUMP_SQL_MODE ", time_zone = " DUMP_TIME_ZONE " */;\n" \
	"SET NAMES utf8mb4;\n"

/* The fields of each listed program. */
enum { KIND, NAME, DATABASE_COLLATION, LISTED_FIELDS };

/* From the next two fields. */
static void write_charset(struct session *session, FILE *to)
{
	fprintf(to, "SET character_set_client = %s, ", session_field(session).text);
	fprintf(to, "collation_connection = %s;\n", session_field(session).text);
}

/* From a row of SHOW CREATE. The statement can end with a comment, so its line ends with it. */
static void write_program(struct session *session, char *const listed[], FILE *to)
{
	session_field(session);
	fprintf(to, "\nSET sql_mode = '%s';\n", session_field(session).text);
	if (strcmp(listed[KIND], "EVENT") == 0)
		fprintf(to, "SET time_zone = '%s';\n", session_field(session).text);
	if (strcmp(listed[KIND], "TRIGGER") != 0)
		fprintf(to, "DROP %s IF EXISTS %s;\n", listed[KIND],
			session_identifier(listed[NAME]).text);
	const struct field statement = session_field(session);
	if (strcmp(statement.text, "NULL") == 0)
		session_fail(session, "cannot read the %s %s: it belongs to another user",
			     listed[KIND], session_title(session, listed[NAME]).text);
	write_charset(session, to);
	const char *collation = session_field(session).text;
	const bool differs = strcmp(collation, listed[DATABASE_COLLATION]) != 0;
	if (differs)
		fprintf(to, "ALTER DATABASE COLLATE %s;\n", collation);
	fputs("DELIMITER " SQL_PROGRAM_END "\n", to);
	fwrite(statement.text, 1, statement.bytes, to);
	fputs("\n" SQL_PROGRAM_END "\nDELIMITER ;\n" RESET, to);
	if (differs)
		fprintf(to, "ALTER DATABASE COLLATE %s;\n", listed[DATABASE_COLLATION]);
}

/* Those of the session's rows. MariaDB 10.11 knows packages only in the mode ORACLE. */
static void write_listed(struct session *session, FILE *to)
{
	struct arena arena = {};

	for (char ***row = session_rows(session, &arena, LISTED_FIELDS); *row; row++) {
		session->mode = strstr((*row)[KIND], "PACKAGE") ? "ORACLE" : "";
		session_ask(session, "SHOW CREATE %s %s", (*row)[KIND],
			    session_identifier((*row)[NAME]).text);
		while (session_next_row(session))
			write_program(session, *row, to);
		session_forgive(session, ERROR_NO_ROUTINE);
		session_forgive(session, ERROR_NO_EVENT);
	}
	session->mode = "";
	arena_free(&arena);
}

void dump_programs_write_triggers(struct session *session, const char *table, FILE *to)
{
	session_ask(session,
		    "SELECT 'TRIGGER', TRIGGER_NAME, @@collation_database FROM "
		    "information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND "
		    "EVENT_OBJECT_TABLE = %s ORDER BY ACTION_ORDER, TRIGGER_NAME",
		    session_literal(table).text);
	write_listed(session, to);
}

/*
 * A view can name another one, so each is first created with only its columns. The server lists no
 * columns for a view whose table, column or function is gone.
 */
static bool write_stand_in(struct session *session, const char *view, FILE *to)
{
	const struct sql_text name = session_identifier(view);
	size_t count = 0;

	session_ask(session,
		    "SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = "
		    "DATABASE() AND TABLE_NAME = %s ORDER BY ORDINAL_POSITION",
		    session_literal(view).text);
	while (session_next_row(session)) {
		if (count++ == 0)
			fprintf(to,
				"\nDROP TABLE IF EXISTS %s;\nCREATE OR REPLACE VIEW %s AS SELECT",
				name.text, name.text);
		fprintf(to, "%s NULL AS %s", count > 1 ? "," : "",
			session_identifier(session_field(session).text).text);
	}
	if (count > 0)
		fputs(";\n", to);
	else if (!session->error)
		log_warnx("the view %s is broken, and is not in the dump",
			  session_title(session, view).text);
	return count > 0;
}

static void write_view(struct session *session, const char *view, FILE *to)
{
	fprintf(to, "\nDROP VIEW IF EXISTS %s;\n", session_identifier(view).text);
	session_ask(session, "SHOW CREATE VIEW %s", session_identifier(view).text);
	while (session_next_row(session)) {
		session_field(session);
		const struct field statement = session_field(session);
		write_charset(session, to);
		fwrite(statement.text, 1, statement.bytes, to);
		fputs(";\nSET NAMES utf8mb4;\n", to);
	}
	session_forgive(session, ERROR_NO_TABLE);
	session_forgive(session, ERROR_NO_VIEW);
}

void dump_programs_write(struct session *session, FILE *to)
{
	struct arena arena = {};

	session_ask(session,
		    "SELECT ROUTINE_TYPE, ROUTINE_NAME, @@collation_database FROM "
		    "information_schema.ROUTINES" IN_DATABASE("ROUTINE_SCHEMA") " ORDER BY 1, 2");
	write_listed(session, to);
	session_ask(session, "SELECT TABLE_NAME FROM information_schema.TABLES WHERE "
			     "TABLE_SCHEMA = DATABASE() AND TABLE_TYPE = 'VIEW' ORDER BY 1");
	char ***views = session_rows(session, &arena, 1);
	for (char ***view = views; *view; view++)
		if (!write_stand_in(session, **view, to))
			**view = nullptr;
	for (char ***view = views; *view; view++)
		if (**view)
			write_view(session, **view, to);
	arena_free(&arena);
	/* Last, because an event runs as soon as it is loaded. */
	session_ask(session, "SELECT 'EVENT', EVENT_NAME, @@collation_database FROM "
			     "information_schema.EVENTS" IN_DATABASE("EVENT_SCHEMA") " ORDER BY 2");
	write_listed(session, to);
}
