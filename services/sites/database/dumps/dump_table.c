#include "services/sites/database/dumps/dump_table.h"

#include <ctype.h>
#include <sodium.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/database/dumps/dump_filter.h"
#include "src/base/buffer.h"
#include "src/base/log.h"

#define INSERT_BYTES   1'000'000 /* a longer row gets a statement of its own */
#define CHECKSUM_BYTES 8

struct column {
	const char *name, *quoted, *type;
	const char *charset; /* "binary" also for a type without one */
	bool is_virtual, is_computed, is_row_end;
	bool by_number; /* an ENUM or a SET whose texts are ambiguous */
	uint8_t digest[crypto_generichash_KEYBYTES_MIN]; /* of its members and its default */
};

struct reading {
	struct session *session;
	const struct dump_table *table;
	struct arena arena;
	const char *quoted;
	struct column *column;
	size_t count;
	size_t defined; /* the others are the hidden ones of a history */
	bool has_history, names_columns;
	struct buffer definition;
};

#define TEXT(reading, ...) ((char *)allocated(arena_printf(&(reading)->arena, __VA_ARGS__)))

static bool is_one_of(const char *word, const char *words)
{
	char framed[80];

	snprintf(framed, sizeof(framed), " %s ", word);
	return strstr(words, framed);
}

static bool has_members(const struct column *column)
{
	return is_one_of(column->type, " enum set ");
}

static void add_to_digest(struct column *column, const char *text)
{
	uint8_t before[sizeof(column->digest)];

	memcpy(before, column->digest, sizeof(before));
	crypto_generichash(column->digest, sizeof(before), (const uint8_t *)text, strlen(text),
			   before, sizeof(before));
}

/* SQL: whether a string of this column survives the way through `charset`. */
static const char *survives(struct reading *r, const struct column *column, const char *value,
			    const char *charset)
{
	return TEXT(r,
		    "CONVERT(CONVERT(CONVERT(%s USING %s) USING %s) USING binary) = "
		    "CONVERT(%s USING binary)",
		    value, charset, column->charset, value);
}

/* ---- The columns ---- */

static struct column *add_column(struct reading *r, const char *name, const char *type)
{
	r->column = allocated(arena_grow(&r->arena, r->column, r->count, sizeof(*r->column)));
	r->column[r->count] =
		(struct column){.name = name,
				.quoted = TEXT(r, "%s", session_identifier(name).text),
				.type = type,
				.charset = "binary"};
	return &r->column[r->count++];
}

/* The numbers of transactions mean nothing in another server, so such a history is left out. */
static void read_columns(struct reading *r)
{
	enum { NAME, TYPE, CHARSET, EXTRA, PERIOD, FIELDS };
	bool has_period = false;

	r->has_history = r->table->is_versioned;
	session_ask(r->session,
		    "SELECT COLUMN_NAME, DATA_TYPE, COALESCE(CHARACTER_SET_NAME, 'binary'), EXTRA, "
		    "LEFT(GENERATION_EXPRESSION, 10) FROM information_schema.COLUMNS WHERE "
		    "TABLE_SCHEMA = DATABASE() AND TABLE_NAME = %s ORDER BY ORDINAL_POSITION",
		    session_literal(r->table->name).text);
	for (char ***row = session_rows(r->session, &r->arena, FIELDS); *row; row++) {
		char **field = *row;
		struct column *column = add_column(r, field[NAME], field[TYPE]);
		column->charset = field[CHARSET];
		column->is_computed = strstr(field[EXTRA], "GENERATED");
		column->is_virtual = strstr(field[EXTRA], "VIRTUAL");
		column->is_row_end = strcmp(field[PERIOD], "ROW END") == 0;
		r->names_columns |= column->is_computed || strstr(field[EXTRA], "INVISIBLE");
		if (!column->is_row_end && strcmp(field[PERIOD], "ROW START") != 0)
			continue;
		has_period = true;
		r->has_history = strcmp(column->type, "timestamp") == 0;
		column->is_computed = column->is_virtual = !r->has_history;
	}
	r->defined = r->count;
	if (r->count == 0)
		session_fail(r->session, "cannot read %s: found no column", r->session->subject);
	r->names_columns |= r->table->is_versioned;
	if (!r->table->is_versioned || has_period)
		return;
	add_column(r, "row_start", "timestamp");
	add_column(r, "row_end", "timestamp")->is_row_end = true;
}

/* ---- The definition ---- */

struct rewriting {
	struct sql_reader sql;
	FILE *to;
	size_t done; /* of the statement's text */
};

static void replace(struct rewriting *out, struct sql_token token, const char *text)
{
	fwrite(out->sql.text + out->done, 1, token.at - out->done, out->to);
	fputs(text, out->to);
	out->done = token.end;
}

/*
 * `token` is the parenthesis before them. A variable of the column's type has each in turn. `| 0`
 * gives its number, where CAST would read its text.
 */
static void rewrite_members(struct reading *r, struct rewriting *out, struct column *column,
			    struct sql_token token)
{
	enum { SURVIVES, IS_UNIQUE, HEX, FIELDS };
	size_t count = 0;

	for (struct sql_token at = token; sql_is(&out->sql, at, "( ,"); count++)
		at = sql_next(&out->sql, sql_next(&out->sql, at));
	session_ask(r->session,
		    "BEGIN NOT ATOMIC DECLARE v, w TYPE OF %s.%s; FOR i IN 1..%zu DO SET v = %s; "
		    "SET w = CONCAT(v); SELECT %s, LENGTH(v) > 0 AND v | 0 = w | 0, HEX(v); "
		    "END FOR; END",
		    r->quoted, column->quoted, count, *column->type == 's' ? "1 << (i - 1)" : "i",
		    survives(r, column, "v", "utf8mb3"));
	for (char ***row = session_rows(r->session, &r->arena, FIELDS); *row; row++) {
		token = sql_next(&out->sql, token);
		if (*(*row)[SURVIVES] != '1')
			replace(out, token, TEXT(r, "X'%s'", (*row)[HEX]));
		column->by_number |= *(*row)[IS_UNIQUE] != '1';
		add_to_digest(column, (*row)[HEX]);
		token = sql_next(&out->sql, token);
	}
}

/*
 * `token` follows DEFAULT. The server stores an expression as the text that it shows, and also
 * any default of a TEXT or a BLOB. DEFAULT() needs a row, which the outer join makes.
 */
static void rewrite_default(struct reading *r, struct rewriting *out, struct column *column,
			    struct sql_token token)
{
	enum { SURVIVES, LITERAL, FIELDS };
	struct sql_reader *sql = &out->sql;
	const char *value = TEXT(r, "DEFAULT(%s)", column->quoted), *fields = nullptr;

	if (strcmp(column->type, "float") == 0 &&
	    (isdigit((unsigned char)sql->text[token.at]) || sql_is(sql, token, "-"))) {
		while (token.end < sql->length && !strchr(" ,\n", sql->text[token.end]))
			token.end++;
		fields = TEXT(r, "CAST('%.*s' AS FLOAT) = %s, CAST(%s AS DOUBLE)",
			      (int)(token.end - token.at), sql->text + token.at, value, value);
	} else if (is_one_of(column->type, " char varchar binary varbinary enum set ") &&
		   (token.kind == SQL_STRING || sql_is(sql, token, "x"))) {
		token.end = token.kind == SQL_STRING ? token.end : sql_next(sql, token).end;
		fields = TEXT(r, "%s, CONCAT('X''', HEX(%s), '''')",
			      survives(r, column, value, "utf8mb3"), value);
	} else {
		return;
	}
	session_ask(r->session,
		    "SELECT %s FROM (SELECT 1) one LEFT JOIN (SELECT %s FROM %s LIMIT 0) t ON TRUE",
		    fields, column->quoted, r->quoted);
	char **row = *session_rows(r->session, &r->arena, FIELDS);
	if (!row)
		return;
	if (*row[SURVIVES] != '1')
		replace(out, token, row[LITERAL]);
	add_to_digest(column, row[LITERAL]);
}

/* Only a column begins with a name. */
static void rewrite_columns(struct reading *r, struct rewriting *out)
{
	struct sql_reader *sql = &out->sql;
	struct column *column = nullptr;
	size_t seen = 0;
	int depth = 0;

	for (struct sql_token token = sql->first; token.kind != SQL_END && !r->session->error;) {
		const struct sql_token next = sql_next(sql, token);
		depth += sql_is(sql, token, "(") - sql_is(sql, token, ")");
		if (depth == 0 && seen > 0)
			break;
		if (depth == 1 && sql_is(sql, token, "( ,")) {
			seen += next.kind == SQL_NAME;
			column = next.kind == SQL_NAME && seen <= r->defined ? &r->column[seen - 1]
									     : nullptr;
			if (column && has_members(column))
				rewrite_members(r, out, column, sql_next(sql, sql_next(sql, next)));
		} else if (depth == 1 && column && sql_is(sql, token, "default")) {
			rewrite_default(r, out, column, next);
		}
		token = next;
	}
	if (seen != r->defined)
		session_fail(r->session, "cannot read %s: found %zu columns, expected %zu",
			     r->session->subject, seen, r->defined);
}

static void read_definition(struct reading *r)
{
	struct rewriting out = {.sql.limit = SIZE_MAX, .to = buffer_begin(&r->definition)};
	struct field shown = {"", 0};

	session_ask(r->session, "SHOW CREATE %s %s", r->table->is_sequence ? "SEQUENCE" : "TABLE",
		    r->quoted);
	if (session_next_row(r->session)) {
		session_field(r->session);
		shown = session_field(r->session);
	}
	char *text = allocated(arena_alloc(&r->arena, shown.bytes + 1));
	memcpy(text, shown.text, shown.bytes);
	session_finish(r->session);
	out.sql.from = allocated(fmemopen(text, shown.bytes + !shown.bytes, "r"));
	if (!r->session->error && !r->table->is_sequence) {
		if (sql_read(&out.sql) > 0)
			rewrite_columns(r, &out);
		else
			session_fail(r->session, "cannot parse %s", r->session->subject);
	}
	fwrite(text + out.done, 1, shown.bytes - out.done, out.to);
	buffer_end(&r->definition);
	fclose(out.sql.from);
	sql_reader_free(&out.sql);
}

/* ---- The rows ---- */

/* SQL for the column's value as a literal. NULL: it is a string, which can be too long for that. */
static const char *literal_of(struct reading *r, const struct column *column)
{
	const char *name = column->quoted;

	if (column->is_row_end)
		return TEXT(r,
			    "IF(CONCAT(%s) IN (" DUMP_PRESENT_OLD ", " DUMP_PRESENT
			    "), '@present', QUOTE(%s))",
			    name, name);
	if (column->by_number || strcmp(column->type, "bit") == 0)
		return TEXT(r, "CAST(%s AS UNSIGNED)", name);
	if (is_one_of(column->type, " float double "))
		return TEXT(r, "CAST(%s AS DOUBLE)", name);
	if (is_one_of(column->type, " tinyint smallint mediumint int bigint decimal "))
		return name;
	if (is_one_of(column->type, " date time datetime timestamp year uuid inet4 inet6 "))
		return TEXT(r, "QUOTE(%s)", name);
	return nullptr;
}

/*
 * ADD COLUMN … NOT NULL leaves each row an empty shape, which the server refuses as a value. Only
 * INSERT IGNORE of a NULL stores it again.
 */
static bool is_shape(const struct column *column)
{
	return is_one_of(column->type, " geometry point linestring polygon multipoint "
				       "multilinestring multipolygon geometrycollection ");
}

enum { AS_NULL = 'N', AS_TEXT = 'T', AS_BYTES = 'B' };

/* Two fields: how to write it, and the string. A long one must not grow beyond the packet limit. */
static void select_string(struct reading *r, const struct column *column, FILE *to)
{
	const char *name = column->quoted;

	if (is_shape(column)) {
		fprintf(to, ", IF(LENGTH(%s) > 0, '%c', '%c'), %s", name, AS_BYTES, AS_NULL, name);
		return;
	}
	if (is_one_of(column->charset, " binary utf8mb3 utf8mb4 ")) {
		fprintf(to, ", IF(ISNULL(%s), '%c', '%c'), %s", name, AS_NULL,
			*column->charset == 'b' ? AS_BYTES : AS_TEXT, name);
		return;
	}
	const char *is_text = TEXT(r, "LENGTH(%s) < %d AND %s", name, INSERT_BYTES,
				   survives(r, column, name, "utf8mb4"));
	fprintf(to, ", IF(ISNULL(%s), '%c', IF(%s, '%c', '%c'))", name, AS_NULL, is_text, AS_TEXT,
		AS_BYTES);
	fprintf(to, ", IF(%s, CONVERT(CONVERT(%s USING utf8mb4) USING binary), ", is_text, name);
	fprintf(to, "CONVERT(%s USING binary))", name);
}

/* Not in hexadecimal: that doubles a row, and the server would refuse to load one of 33 MB. */
static void write_string(struct session *session, FILE *to)
{
	static const char escapes[256] = {['\0'] = '0',	  ['\n'] = 'n',	 ['\r'] = 'r',
					  ['\032'] = 'Z', ['\''] = '\'', ['\\'] = '\\'};
	const char form = *session_field(session).text;
	const struct field value = session_field(session);
	size_t done = 0;

	if (form == AS_NULL) {
		fputs("NULL", to);
		return;
	}
	fputs(form == AS_BYTES ? "BINARY('" : "'", to);
	for (size_t i = 0; i < value.bytes; i++) {
		const char escape = escapes[(unsigned char)value.text[i]];
		if (!escape)
			continue;
		fwrite_unlocked(value.text + done, 1, i - done, to);
		putc_unlocked('\\', to);
		putc_unlocked(escape, to);
		done = i + 1;
	}
	fwrite(value.text + done, 1, value.bytes - done, to);
	fputs(form == AS_BYTES ? "')" : "'", to);
}

static void ask_of_rows(struct reading *r, const char *first, struct buffer *fields)
{
	buffer_end(fields);
	session_ask(r->session, "SELECT %s%s FROM %s%s", first, fields->text, r->quoted,
		    r->has_history ? " FOR SYSTEM_TIME ALL" : "");
	free(fields->text);
}

static void write_rows(struct reading *r, FILE *to)
{
	struct session *session = r->session;
	bool *is_string = allocated(arena_alloc(&r->arena, r->count + 1));
	struct buffer fields = {}, names = {};
	FILE *select = buffer_begin(&fields), *list = buffer_begin(&names);
	const char *has_empty_shape = "0";
	size_t count = 0, bytes = 0;
	bool ignored = false;

	for (const struct column *column = r->column; column < r->column + r->count; column++) {
		if (column->is_computed)
			continue;
		const char *literal = literal_of(r, column);
		if (literal)
			fprintf(select, ", %s", literal);
		else
			select_string(r, column, select);
		if (is_shape(column))
			has_empty_shape =
				TEXT(r, "%s OR LENGTH(%s) = 0", has_empty_shape, column->quoted);
		fprintf(list, "%s%s", count ? ", " : "", column->quoted);
		is_string[count++] = !literal;
	}
	buffer_end(&names);
	const char *insert =
		r->names_columns ? TEXT(r, "%s (%s)", r->quoted, names.text) : r->quoted;
	free(names.text);
	ask_of_rows(r, has_empty_shape, &fields);
	while (!ferror(to) && session_next_row(session)) {
		const size_t row_bytes = strlen(session->rest) + 2;
		const bool ignores = *session_field(session).text == '1';
		if (bytes == 0 || bytes + row_bytes > INSERT_BYTES || ignores != ignored) {
			fprintf(to, "%sINSERT %sINTO %s VALUES\n(", bytes ? ";\n" : "",
				ignores ? "IGNORE " : "", insert);
			bytes = 0;
		} else {
			fputs(",\n(", to);
		}
		bytes += row_bytes;
		ignored = ignores;
		for (size_t i = 0; i < count; i++) {
			if (i > 0)
				putc_unlocked(',', to);
			if (is_string[i])
				write_string(session, to);
			else
				fputs(session_field(session).text, to);
		}
		putc_unlocked(')', to);
	}
	if (ferror(to))
		session_fail(session, "cannot write the dump: %m");
	fputs(bytes ? ";\nCOMMIT;\n" : "", to);
}

/* ---- The checksums ---- */

/* Returns their lines. A sum does not depend on the order of the rows, and skips NULL. */
static const char *read_checksums(struct reading *r)
{
	struct buffer fields = {}, lines = {};
	FILE *to = buffer_begin(&fields);

	for (const struct column *column = r->column; column < r->column + r->count; column++) {
		const char *value =
			column->is_virtual    ? "0"
			: has_members(column) ? TEXT(r, "CAST(%s AS UNSIGNED)", column->quoted)
			: column->is_row_end || is_one_of(column->type, " float double ")
				? literal_of(r, column)
				: column->quoted;
		fprintf(to, ", SUM(CRC32(%s) + 1)", value);
	}
	ask_of_rows(r, "COUNT(*)", &fields);
	char **row = *session_rows(r->session, &r->arena, r->count + 1);
	to = buffer_begin(&lines);
	for (size_t i = 0; row && i < r->count; i++) {
		struct column column = r->column[i];
		char hex[2 * CHECKSUM_BYTES + 1];
		add_to_digest(&column, row[0]);
		add_to_digest(&column, row[i + 1]);
		fprintf(to, DUMP_CHECKSUM "%s %s.%s\n",
			sodium_bin2hex(hex, sizeof(hex), column.digest, CHECKSUM_BYTES),
			session_printable(r->table->name).text,
			session_printable(column.name).text);
	}
	buffer_end(&lines);
	const char *text = TEXT(r, "%s", lines.text);
	free(lines.text);
	return text;
}

static void report_lost_history(struct reading *r)
{
	if (!r->table->is_versioned || r->has_history)
		return;
	session_ask(r->session,
		    "SELECT (SELECT COUNT(*) FROM %s FOR SYSTEM_TIME ALL) > COUNT(*) FROM %s",
		    r->quoted, r->quoted);
	char **row = *session_rows(r->session, &r->arena, 1);
	if (row && *row[0] == '1')
		log_warnx("the history of %s is versioned by transaction, and is not in the dump",
			  r->session->subject);
}

static void begin_reading(struct reading *r)
{
	r->quoted = TEXT(r, "%s", session_identifier(r->table->name).text);
	r->session->subject =
		TEXT(r, "the table %s", session_title(r->session, r->table->name).text);
	read_columns(r);
	read_definition(r);
}

static void end_reading(struct reading *r)
{
	r->session->subject = "the database";
	free(r->definition.text);
	arena_free(&r->arena);
}

void dump_table_write(struct session *session, const struct dump_table *table, bool locks, FILE *to)
{
	struct reading r = {.session = session, .table = table};

	begin_reading(&r);
	fprintf(to, "\n--\n-- Table structure for table %s\n--\n\nDROP TABLE IF EXISTS %s;\n",
		session_printable(table->name).text, r.quoted);
	fwrite(r.definition.text, 1, r.definition.size, to);
	fputs(";\n", to);
	const char *checksums = read_checksums(&r);
	if (locks)
		fprintf(to, "LOCK TABLES %s WRITE;\n", r.quoted);
	write_rows(&r, to);
	if (locks)
		fputs("UNLOCK TABLES;\n", to);
	if (table->has_snapshot || strcmp(checksums, read_checksums(&r)) == 0)
		fputs(checksums, to);
	report_lost_history(&r);
	end_reading(&r);
}

void dump_table_write_checksums(struct session *session, const struct dump_table *table, FILE *to)
{
	struct reading r = {.session = session, .table = table};

	begin_reading(&r);
	fputs(read_checksums(&r), to);
	end_reading(&r);
}
