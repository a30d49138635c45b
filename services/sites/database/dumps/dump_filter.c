#include "services/sites/database/dumps/dump_filter.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "src/base/log.h"

#define CREATED_BYTES_MAX (1 << 20)
#define CHECKSUMS_BYTES_MAX \
	(32 << 20)	       /* of half a million columns; further ones are not compared */
#define INSERT_TIMES	  8    /* the server's limit: the largest row that is dumped, all escaped */
#define LONG_STRING_SHARE 2048 /* of the server's limit; a table has at most 1,017 columns */

#define PLAIN_NAME "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

#define OBJECTS "table view trigger procedure function event sequence index"
/* A name after one of these words is a table or another object, not a column. */
#define BEFORE_OBJECT OBJECTS " from join into update exists references call tables"

/* The same rules of comparison, by a later edition of Unicode's, without those of one language; and
 * blanks at the end count, as they did. */
static const char *const collations[][2] = {
	{"0900_ai_ci", "utf8mb4_uca1400_nopad_ai_ci"},
	{"0900_as_ci", "utf8mb4_uca1400_nopad_as_ci"},
	{"0900_as_cs", "utf8mb4_uca1400_nopad_as_cs"},
	{"0900_bin", "utf8mb4_nopad_bin"},
};

/* The first of these words from `token` on, or the statement's end. */
static struct sql_token find(struct sql_reader *sql, struct sql_token token, const char *words)
{
	while (token.kind != SQL_END && !sql_is(sql, token, words))
		token = sql_next(sql, token);
	return token;
}

/* The first token after `token` that is none of these words. */
static struct sql_token after(struct sql_reader *sql, struct sql_token token, const char *words)
{
	while (token.kind != SQL_END) {
		token = sql_next(sql, token);
		if (!sql_is(sql, token, words))
			break;
	}
	return token;
}

/* The y of `x.y`, for x; an empty token if no dot follows. */
static struct sql_token member(struct sql_reader *sql, struct sql_token token)
{
	const struct sql_token dot = sql_next(sql, token);

	return sql_is(sql, dot, ".") ? sql_next(sql, dot)
				     : (struct sql_token){SQL_END, token.end, token.end};
}

/* Of CREATE, ALTER or DROP DATABASE: the token after its keywords. SQL_END for other statements. */
static struct sql_token database_clause(struct sql_reader *sql)
{
	const struct sql_token object = after(sql, sql->first, "or replace");

	if (!sql_is(sql, sql->first, "create alter drop") ||
	    !sql_is(sql, object, "database schema"))
		return (struct sql_token){.kind = SQL_END};
	return after(sql, object, "if not exists");
}

static bool is_database_name(struct sql_reader *sql, struct sql_token token)
{
	return token.kind != SQL_END &&
	       !sql_is(sql, token, "default character charset collate comment");
}

static bool is_left_out(struct sql_reader *sql)
{
	return sql_is(sql, sql->first, "use") ||
	       (sql_is(sql, sql->first, "set") &&
		sql_is(sql, after(sql, sql->first, "@ . global session"),
		       "gtid_purged sql_log_bin mysqldump_temp_log_bin"));
}

static bool is_created(const struct dump_filter *filter, const char *name)
{
	char framed[SQL_NAME_BYTES + 1] = "";

	memcpy(framed + 1, name, strlen(name) + 1);
	return filter->created &&
	       memmem(filter->created, filter->created_bytes, framed, strlen(name) + 2);
}

static bool begins_with(const struct sql_reader *sql, const char *text)
{
	return sql->length - sql->first.at >= strlen(text) &&
	       memcmp(sql->text + sql->first.at, text, strlen(text)) == 0;
}

static bool is_own_mark(const struct sql_reader *sql)
{
	return begins_with(sql, DUMP_NIGHTLY_MARK) || begins_with(sql, DUMP_COPY_MARK);
}

static bool is_too_long(const struct dump_filter *filter, const struct sql_reader *sql)
{
	return sql->length - sql->first.at >= filter->statement_limit;
}

/* A whole value of a row, in a statement that must become shorter. */
static bool is_sent_before(const struct dump_filter *filter, struct sql_reader *sql,
			   struct sql_token token)
{
	return is_too_long(filter, sql) && sql_is(sql, sql->first, "insert replace") &&
	       token.kind == SQL_STRING && sql->text[token.at] == '\'' &&
	       token.end - token.at > filter->statement_limit / LONG_STRING_SHARE &&
	       strchr("(,", sql->text[token.at - 1]);
}

static size_t shortened_bytes(const struct dump_filter *filter, struct sql_reader *sql)
{
	size_t bytes = sql->length - sql->first.at;

	for (struct sql_token token = sql->first; token.kind != SQL_END;
	     token = sql_next(sql, token))
		if (is_sent_before(filter, sql, token))
			bytes -= token.end - token.at;
	return bytes;
}

/* ---- The first pass ---- */

static bool is_system(const char *database)
{
	return strcasecmp(database, "information_schema") == 0 || strcmp(database, "mysql") == 0 ||
	       strcmp(database, "performance_schema") == 0 || strcmp(database, "sys") == 0;
}

static void suggest_old(struct dump_filter *filter, const char *database)
{
	if (!filter->old[0] && !is_system(database))
		snprintf(filter->old, sizeof(filter->old), "%s", database);
}

static void note_checksum(struct dump_filter *filter, const char *text, size_t length)
{
	const size_t at = filter->checksums_bytes;

	length = strnlen(text, length - (text[length - 1] == '\r'));
	if (at + length > CHECKSUMS_BYTES_MAX)
		return;
	char *larger = allocated(realloc(filter->checksums, at + length + sizeof("\n")));
	filter->checksums = larger;
	memcpy(mempcpy(filter->checksums + at, text, length), "\n", sizeof("\n"));
	filter->checksums_bytes += length + 1;
}

static void note_comment(struct dump_filter *filter, const char *text, size_t length)
{
	char line[SQL_NAME_BYTES], database[SQL_NAME_BYTES];

	snprintf(line, sizeof(line), "%.*s", (int)(length < sizeof(line) ? length : sizeof(line)),
		 text);
	if (strstr(line, "-- MySQL dump ") == line || strstr(line, "-- MariaDB dump ") == line)
		filter->missing = "the line \"-- Dump completed\"";
	else if (strstr(line, "-- Dump completed") == line)
		filter->missing = NULL;
	else if (strstr(line, DUMP_CHECKSUM) == line)
		note_checksum(filter, text, length);
	else if (strstr(line, "-- phpMyAdmin SQL Dump") == line)
		filter->php_my_admin = true;
	else if (sscanf(line, "-- Host: %*s Database: %255[^\r]", database) == 1 ||
		 sscanf(line, "-- Database: `%255[^`]", database) == 1)
		suggest_old(filter, database);
}

/*
 * A dump without comments is recognized by SQL_NOTES, or since MariaDB 11 by NOTE_VERBOSITY: it saves
 * that first and restores it last.
 */
static void note_frame(struct dump_filter *filter, struct sql_reader *sql)
{
	bool versioned = false;

	for (struct sql_token token = {0}; token.end < sql->first.at;) {
		token = sql_token(sql, token.end);
		versioned |= token.kind == SQL_MARK;
		if (token.kind == SQL_COMMENT)
			note_comment(filter, sql->text + token.at, token.end - token.at);
	}
	if (filter->php_my_admin && sql_is(sql, sql->first, "start commit"))
		filter->missing = sql_is(sql, sql->first, "start") ? "COMMIT" : NULL;
	if (!versioned || !sql_is(sql, sql->first, "set"))
		return;
	const struct sql_token notes = find(sql, sql->first, "old_sql_notes old_note_verbosity");
	if (notes.kind != SQL_END && !sql_is(sql, sql_next(sql, notes), "="))
		filter->missing = NULL;
	else if (notes.kind != SQL_END && !filter->missing)
		filter->missing = sql_is(sql, notes, "old_sql_notes")
					  ? "SET SQL_NOTES=@OLD_SQL_NOTES"
					  : "SET NOTE_VERBOSITY=@OLD_NOTE_VERBOSITY";
}

/* False: the statement is about a second database. */
static bool note_database(struct dump_filter *filter, struct sql_reader *sql)
{
	const bool uses = sql_is(sql, sql->first, "use");
	const struct sql_token token = uses ? sql_next(sql, sql->first) : database_clause(sql);
	char name[SQL_NAME_BYTES];

	if (!is_database_name(sql, token) || !sql_name(sql, token, name))
		return true;
	if (uses && !filter->used)
		filter->old[0] = '\0';
	filter->used |= uses;
	suggest_old(filter, name);
	if (strcmp(name, filter->old) == 0 || sql_is(sql, sql->first, "drop"))
		return true;
	log_warnx("line %lu: found a second database, expected a dump of one", sql->line);
	return false;
}

static void add_created(struct dump_filter *filter, const char *name)
{
	const size_t at = filter->created_bytes ? filter->created_bytes : 1;
	const size_t bytes = at + strlen(name) + 1;
	char *larger = bytes > CREATED_BYTES_MAX ? NULL : realloc(filter->created, bytes);

	if (!larger)
		return; /* a reference that is not adapted fails with the server's message */
	larger[0] = '\0';
	memcpy(larger + at, name, bytes - at);
	filter->created = larger;
	filter->created_bytes = bytes;
}

/* A dump that never names its database may show the name in a view: `old`.`table`.`column`, or
 * FROM `old`.`table`, of a table that the dump itself creates. */
static void note_created(struct dump_filter *filter, struct sql_reader *sql)
{
	const struct sql_token object = find(sql, sql->first, OBJECTS);
	struct sql_token token = after(sql, object, "if not exists"), before = object;
	char name[SQL_NAME_BYTES];

	if (sql_name(sql, member(sql, token), name) || sql_name(sql, token, name))
		add_created(filter, name);
	filter->has_sequence |= sql_is(sql, object, "sequence");
	if (!sql_is(sql, object, "view"))
		return;
	for (; !filter->old[0] && token.kind != SQL_END; token = after(sql, token, "(")) {
		const struct sql_token table = member(sql, token);
		if (sql_name(sql, table, name) && is_created(filter, name) &&
		    (sql_is(sql, before, "from join") || member(sql, table).kind != SQL_END) &&
		    sql_name(sql, token, name))
			suggest_old(filter, name);
		before = token;
	}
}

static bool note_statement(struct dump_filter *filter, struct sql_reader *sql)
{
	filter->has_statement |= sql->first.kind != SQL_END;
	filter->is_own |= !filter->created && is_own_mark(sql);
	if (is_too_long(filter, sql) && shortened_bytes(filter, sql) >= filter->statement_limit) {
		log_warnx("line %lu: " SQL_TOO_LONG, sql->line);
		return false;
	}
	note_frame(filter, sql);
	filter->replaces |= sql_is(sql, sql->first, "create drop rename truncate delete replace");
	if (sql_is(sql, sql->first, "create"))
		note_created(filter, sql);
	/* Under another delimiter, `USE a; DROP ...` is one statement, which would be lost whole. */
	if ((is_left_out(sql) || database_clause(sql).kind != SQL_END) &&
	    after(sql, find(sql, sql->first, ";"), ";").kind != SQL_END) {
		log_warnx("line %lu: found \";\", expected the delimiter that DELIMITER has set",
			  sql->line);
		return false;
	}
	return note_database(filter, sql);
}

/* sql_read, which also follows the sql_mode in which a backslash is a plain character. */
static int read_statement(struct sql_reader *sql)
{
	static const char mode[] = "NO_BACKSLASH_ESCAPES";

	if (sql->text && sql_is(sql, sql->first, "set") &&
	    find(sql, sql->first, "sql_mode").kind != SQL_END)
		sql->raw_strings = memmem(sql->text + sql->first.at, sql->length - sql->first.at,
					  mode, strlen(mode)) != NULL;
	sql->own_dump |= sql->text && is_own_mark(sql);
	return sql_read(sql);
}

int dump_filter_check(struct dump_filter *filter, FILE *from)
{
	struct sql_reader sql = {.from = from, .limit = INSERT_TIMES * filter->statement_limit};
	int more;

	while ((more = read_statement(&sql)) > 0 && note_statement(filter, &sql))
		;
	sql_reader_free(&sql);
	if (more != 0)
		return -1;
	if (filter->missing)
		log_warnx("line %lu: the dump is cut off: found the end of the file, expected %s",
			  sql.line, filter->missing);
	else if (!filter->has_statement)
		log_warnx("found no statement, expected SQL: the dump is empty");
	return filter->has_statement && !filter->missing ? 0 : -1;
}

/* ---- The second pass ---- */

struct output {
	struct sql_reader *sql;
	FILE *to;
	size_t done;	/* of the statement's text */
	size_t strings; /* that have become variables */
};

static void copy_until(struct output *out, size_t end)
{
	fwrite(out->sql->text + out->done, 1, end - out->done, out->to);
	out->done = end;
}

/* Writes `text` in place of a range, and keeps the range's line breaks. */
static void replace(struct output *out, size_t at, size_t end, const char *text)
{
	copy_until(out, at);
	fputs(text, out->to);
	for (; out->done < end; out->done++)
		if (out->sql->text[out->done] == '\n')
			putc('\n', out->to);
}

/* MariaDB's name for a collation of MySQL 8; NULL for all other names. */
static const char *collation_of(const char *name)
{
	const size_t length = strlen(name);

	if (strncasecmp(name, "utf8mb4_", strlen("utf8mb4_")) != 0)
		return NULL;
	for (size_t i = 0; i < sizeof(collations) / sizeof(collations[0]); i++) {
		const size_t end = strlen(collations[i][0]);
		if (length > end && strcasecmp(name + length - end, collations[i][0]) == 0)
			return collations[i][1];
	}
	return NULL;
}

/* Removes `DEFINER=NAME@HOST ` from the head of a statement. Returns the token after it. */
static struct sql_token remove_definer(struct output *out)
{
	struct sql_reader *sql = out->sql;
	const struct sql_token definer = find(sql, sql->first, "definer " OBJECTS);
	struct sql_token last = sql_next(sql, definer);

	if (!sql_is(sql, definer, "definer") || !sql_is(sql, last, "="))
		return sql->first;
	last = sql_next(sql, last);
	/* A host without quotes has several tokens. */
	while (sql_is(sql, sql_next(sql, last), "@ . - ("))
		last = sql_next(sql, sql_next(sql, last));
	replace(out, definer.at, last.end + (last.end < sql->length && sql->text[last.end] == ' '),
		"");
	return sql_next(sql, last);
}

/* Whether the x of `x.y` is the old database, and not a table or alias of the same name. */
static bool is_old_database(const struct dump_filter *filter, struct sql_reader *sql,
			    struct sql_token before, struct sql_token token)
{
	const struct sql_token object = member(sql, token);
	char name[SQL_NAME_BYTES];

	if (sql_is(sql, before, ". @") || !sql_name(sql, object, name))
		return false;
	if (sql_is(sql, sql_next(sql, object), ". ("))
		return true;
	const bool expected = sql_is(sql, before, BEFORE_OBJECT), known = is_created(filter, name);
	return is_created(filter, filter->old) ? expected && known : expected || known;
}

/* Builds the string in a variable. A piece ends neither in an escape nor in a character. */
static void send_string(struct output *out, struct sql_token token, size_t piece_bytes)
{
	const struct sql_reader *sql = out->sql;
	const size_t number = ++out->strings;

	fprintf(out->to, "SET @long%zu = ''%s", number, sql->delimiter);
	for (size_t at = token.at + 1, end = at; at < token.end - 1; at = end) {
		while (end < token.end - 1 &&
		       end - at <= piece_bytes + ((sql->text[end] & 0xc0) == 0x80 ? 3 : 0)) {
			const char c = sql->text[end++];
			end += c == '\'' || (c == '\\' && !sql->raw_strings);
		}
		fprintf(out->to, "SET @long%zu = CONCAT(@long%zu, '", number, number);
		fwrite(sql->text + at, 1, end - at, out->to);
		fprintf(out->to, "')%s", sql->delimiter);
	}
	/* CONCAT only warns if its result is too long. */
	fprintf(out->to,
		"EXECUTE IMMEDIATE IF(@long%zu IS NULL, 'SIGNAL SQLSTATE ''22001'' SET "
		"MESSAGE_TEXT = ''a value is longer than max-allowed-packet''', 'DO 0')%s",
		number, sql->delimiter);
}

static void send_long_strings(const struct dump_filter *filter, struct output *out)
{
	struct sql_reader *sql = out->sql;

	copy_until(out, sql->first.at);
	for (struct sql_token token = sql->first; token.kind != SQL_END;
	     token = sql_next(sql, token))
		if (is_sent_before(filter, sql, token))
			send_string(out, token, filter->statement_limit / 8);
	out->strings = 0;
}

static void adapt_names(const struct dump_filter *filter, struct output *out,
			struct sql_token token)
{
	struct sql_reader *sql = out->sql;
	struct sql_token before = {0};
	char name[SQL_NAME_BYTES];

	for (; token.kind != SQL_END; before = token, token = after(sql, token, "( =")) {
		if (is_sent_before(filter, sql, token)) {
			copy_until(out, token.at);
			fprintf(out->to, "@long%zu", ++out->strings);
			out->done = token.end;
			continue;
		}
		const bool is_value = token.kind == SQL_STRING &&
				      !sql_is(sql, before, "collate collation_connection");
		if (is_value || !sql_name(sql, token, name))
			continue;
		const char *collation = collation_of(name);
		if (collation && token.kind != SQL_NAME) {
			replace(out, token.at, token.end, collation);
		} else if (strcmp(name, filter->old) == 0 &&
			   is_old_database(filter, sql, before, token)) {
			snprintf(name, sizeof(name), "`%s`", filter->database);
			replace(out, token.at, token.end, name);
		}
	}
}

/* Of CREATE and ALTER DATABASE, the character set and the collation apply to the site's. */
static void adapt_database(struct output *out, struct sql_token token)
{
	struct sql_reader *sql = out->sql;
	char text[3 * SQL_NAME_BYTES] = "", charset[SQL_NAME_BYTES], collation[SQL_NAME_BYTES];

	sql_name(sql, after(sql, find(sql, token, "set charset"), "="), charset);
	sql_name(sql, after(sql, find(sql, token, "collate"), "="), collation);
	charset[strspn(charset, PLAIN_NAME)] = '\0';
	collation[strspn(collation, PLAIN_NAME)] = '\0';
	const char *ours = collation_of(collation);
	if (*charset || *collation)
		snprintf(text, sizeof(text), "ALTER DATABASE%s%s%s%s%s",
			 *charset ? " CHARACTER SET " : "", charset, *collation ? " COLLATE " : "",
			 ours ? ours : collation, sql->delimiter);
	replace(out, 0, sql->first.at, "");
	replace(out, sql->first.at, sql->length, text);
}

/* mariadb-dump puts a trigger or event into versioned comments, which its own comments break. */
static void unwrap_program(struct sql_reader *sql)
{
	const size_t object = find(sql, sql->first, OBJECTS " package").at;
	size_t end = sql->length - strlen(SQL_PROGRAM_END);
	bool wrapped = false;

	for (struct sql_token token = sql_token(sql, 0); token.at < object;
	     token = sql_token(sql, token.end)) {
		wrapped |= token.kind == SQL_MARK;
		if (token.kind == SQL_MARK)
			memset(sql->text + token.at, ' ', token.end - token.at);
	}
	end -= sql->text[end - 1] == ' ';
	if (wrapped && memcmp(sql->text + end - 2, "*/", 2) == 0)
		memset(sql->text + end - 2, ' ', 2);
}

/* In hexadecimal, so that the client neither splits it nor removes its comments. */
static void send_program(const struct dump_filter *filter, struct output *out)
{
	struct sql_reader *sql = out->sql;
	char *text = NULL;
	size_t bytes = 0;
	struct output plain = {
		.sql = sql, .to = open_memstream(&text, &bytes), .done = sql->first.at};

	if (!plain.to)
		fatal("adapt a program");
	unwrap_program(sql);
	adapt_names(filter, &plain, remove_definer(&plain));
	copy_until(&plain, sql->length - strlen(SQL_PROGRAM_END));
	if (fclose(plain.to) != 0)
		fatal("adapt a program");
	copy_until(out, sql->first.at);
	fputs("EXECUTE IMMEDIATE X'", out->to);
	for (size_t i = 0; i < bytes; i++)
		fprintf(out->to, "%02x", (unsigned char)text[i]);
	replace(out, sql->first.at, sql->length, "'" SQL_PROGRAM_END);
	free(text);
}

/* mariadb-dump changes the delimiter for each program except a view. */
static bool is_in_part(struct sql_reader *sql, enum dump_part part)
{
	if (part == DUMP_DROPS)
		return is_own_mark(sql) || sql_is(sql, sql->first, "set");
	if (part == DUMP_ALL || database_clause(sql).kind != SQL_END)
		return true;
	if (is_own_mark(sql))
		return part == DUMP_TABLES;
	if (strcmp(sql->delimiter, ";") != 0)
		return part == DUMP_PROGRAMS && sql_is(sql, sql->first, "create set");
	if (sql_is(sql, sql->first, "create drop") &&
	    !sql_is(sql, find(sql, sql->first, OBJECTS), "table sequence"))
		return part == DUMP_PROGRAMS;
	return part == DUMP_TABLES || sql_is(sql, sql->first, "set");
}

static void adapt_statement(const struct dump_filter *filter, struct sql_reader *sql, FILE *to)
{
	struct output out = {.sql = sql, .to = to};
	/* A dump locks a table, but not the sequence of its DEFAULT; then no row can be inserted. */
	const bool is_harmful = filter->has_sequence && sql_is(sql, sql->first, "lock");
	const bool is_wanted = !is_harmful && !is_left_out(sql) && is_in_part(sql, filter->part);

	if (is_wanted && is_too_long(filter, sql))
		send_long_strings(filter, &out);
	if (sql->first.kind == SQL_END || sql_is(sql, sql->first, "delimiter"))
		copy_until(&out, sql->length);
	else if (!is_wanted)
		replace(&out, 0, sql->length, "");
	else if (sql->is_program)
		send_program(filter, &out);
	else if (database_clause(sql).kind != SQL_END)
		adapt_database(&out, database_clause(sql));
	else if (sql_is(sql, sql->first, "create alter"))
		adapt_names(filter, &out, remove_definer(&out));
	else
		adapt_names(filter, &out, sql->first);
	copy_until(&out, sql->length);
}

int dump_filter_copy(struct dump_filter *filter, FILE *from, FILE *to)
{
	struct sql_reader sql = {.from = from, .limit = INSERT_TIMES * filter->statement_limit};
	int more;

	while ((more = read_statement(&sql)) > 0 && !ferror(to))
		adapt_statement(filter, &sql, to);
	sql_reader_free(&sql);
	return more == 0 && fflush(to) == 0 ? 0 : -1;
}

int dump_filter_programs(const struct dump_filter *filter, FILE *from, void *owner,
			 void (*each)(void *owner, unsigned long line, const char *title))
{
	struct sql_reader sql = {.from = from, .limit = INSERT_TIMES * filter->statement_limit};
	char kind[SQL_NAME_BYTES], name[SQL_NAME_BYTES], title[2 * SQL_NAME_BYTES];
	int more = 0;

	while ((more = read_statement(&sql)) > 0) {
		if (!sql_is(&sql, sql.first, "create") || !is_in_part(&sql, DUMP_PROGRAMS))
			continue;
		const struct sql_token object = find(&sql, sql.first, OBJECTS " package");
		const struct sql_token token = after(&sql, object, "body if not exists");
		sql_name(&sql, object, kind);
		if (!sql_name(&sql, member(&sql, token), name))
			sql_name(&sql, token, name);
		snprintf(title, sizeof(title), "%s %s", kind, name);
		each(owner, sql.line, title);
	}
	sql_reader_free(&sql);
	return more;
}

void dump_filter_free(struct dump_filter *filter)
{
	free(filter->created);
	free(filter->checksums);
}
