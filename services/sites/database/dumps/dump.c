#include "services/sites/database/dumps/dump.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/sites/database/dumps/dump_filter.h"
#include "services/sites/database/dumps/dump_programs.h"
#include "services/sites/database/dumps/dump_snapshot.h"
#include "services/sites/database/name_set.h"
#include "src/base/buffer.h"
#include "src/base/clock.h"
#include "src/base/log.h"

#define NAMED_COLUMNS_MAX 10

/* The first line turns on the client's sandbox. dump_filter.c reads the next ones. */
#define HEADER                                                                          \
	"/*M!999999\\- enable the sandbox mode */\n-- MariaDB dump by supervisor\n--\n" \
	"-- Host: localhost    Database: %s\n\nSET NAMES utf8mb4;\n"                    \
	"SET @present = " DUMP_PRESENT_OLD ";\n/*M!110500 SET @present = " DUMP_PRESENT " */;\n"

/* For the time of a load. The tables and rows were in their server, whatever its checks say. */
static const struct {
	const char *servers, *name, *value;
} settings[] = {
	{"!40101", "SQL_MODE", DUMP_SQL_MODE},
	{"!40103", "TIME_ZONE", DUMP_TIME_ZONE},
	{"!40014", "AUTOCOMMIT", "0"},
	{"!40014", "UNIQUE_CHECKS", "0"},
	{"!40014", "FOREIGN_KEY_CHECKS", "0"},
	{"M!100201", "CHECK_CONSTRAINT_CHECKS", "0"},
	{"M!100201", "INNODB_STRICT_MODE", "0"},
	{"M!101100", "SYSTEM_VERSIONING_INSERT_HISTORY", "1"},
	{"!40111", "SQL_NOTES", "0"},
};

static void write_header(const struct database *database, FILE *to)
{
	fprintf(to, HEADER, database->name);
	for (size_t i = 0; i < sizeof(settings) / sizeof(*settings); i++)
		fprintf(to, "/*%s SET @OLD_%s=@@%s, %s=%s */;\n", settings[i].servers,
			settings[i].name, settings[i].name, settings[i].name, settings[i].value);
}

static void write_footer(FILE *to)
{
	char text[32];

	putc('\n', to);
	for (size_t i = 0; i < sizeof(settings) / sizeof(*settings); i++)
		fprintf(to, "/*%s SET %s=@OLD_%s */;\n", settings[i].servers, settings[i].name,
			settings[i].name);
	clock_utc(text, sizeof(text), "%F %T", time(nullptr));
	fprintf(to, "\n-- Dump completed on %s\n", text);
}

/*
 * A DEFAULT can name a sequence, so those come first. Under LOCK TABLES, no row could be inserted
 * into such a table.
 */
static void write_tables(struct session *session, const struct dump_snapshot *snapshot, FILE *to)
{
	for (size_t i = snapshot->count; i-- > 0 && !session->error;)
		if (snapshot->table[i].is_sequence)
			dump_table_write(session, &snapshot->table[i], false, to);
	for (size_t i = snapshot->count; i-- > 0 && !session->error;) {
		if (!snapshot->table[i].is_sequence) {
			dump_table_write(session, &snapshot->table[i], !snapshot->has_sequence, to);
			dump_programs_write_triggers(session, snapshot->table[i].name, to);
		}
		dump_snapshot_release(session, i);
	}
}

int dump_print(const struct database *database, int fd)
{
	FILE *to = fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w");
	struct dump_snapshot snapshot;
	struct session session;

	if (!to) {
		log_warn("write the dump");
		return -1;
	}
	write_header(database, to);
	session_open(&session, database);
	dump_snapshot_take(&snapshot, &session, database->damaged);
	write_tables(&session, &snapshot, to);
	arena_free(&snapshot.arena);
	dump_programs_write(&session, to);
	if (!session.error && !ferror(to))
		write_footer(to);
	const bool written = !ferror(to);
	if (fclose(to) != 0 || !written)
		session_fail(&session, "cannot write the dump: %m");
	return session_close(&session);
}

int dump_write(const struct database *database, const char *preamble, int fd)
{
	/* A small change of the data is then a small change for restic and rsync. */
	static const char *const gzip[] = {CLIENT_GZIP, "-c", "--rsyncable", nullptr};
	int between[2];

	if (pipe2(between, O_CLOEXEC) < 0) {
		log_warn("make a pipe");
		return -1;
	}
	dprintf(between[1], "%s", preamble); /* it fits the pipe */
	const pid_t packer = client_run(between[0], fd, gzip);
	close(between[0]);
	const int result = dump_print(database, between[1]);
	close(between[1]);
	if (!client_ended_well(packer) || result < 0)
		return -1;
	if (fsync(fd) == 0)
		return 0;
	log_warn("write the dump");
	return -1;
}

int dump_checksums(const struct database *database, FILE *to)
{
	struct dump_snapshot snapshot;
	struct session session;

	session_open(&session, database);
	dump_snapshot_take(&snapshot, &session, false);
	for (size_t i = snapshot.count; i-- > 0 && !session.error;) {
		dump_table_write_checksums(&session, &snapshot.table[i], to);
		dump_snapshot_release(&session, i);
	}
	arena_free(&snapshot.arena);
	if (fflush(to) != 0 || ferror(to))
		session_fail(&session, "cannot write the checksums: %m");
	return session_close(&session);
}

long dump_compare(const struct database *database, const char *checksums)
{
	struct buffer found = {};
	struct name_set lines = {};
	char *expected = strdup(checksums), *line = nullptr;
	long count = dump_checksums(database, buffer_begin(&found));

	if (!expected)
		fatal("compare the checksums");
	buffer_end(&found);
	for (char *rest = found.text; (line = strtok_r(rest, "\n", &rest));)
		name_set_add(&lines, line);
	for (char *rest = expected; count >= 0 && (line = strtok_r(rest, "\n", &rest));)
		if (!name_set_has(&lines, line) && count++ < NAMED_COLUMNS_MAX)
			log_warnx("the column%s is loaded with other values than were dumped",
				  client_printable(strchrnul(line + strlen(DUMP_CHECKSUM), ' ')));
	name_set_free(&lines);
	free(found.text);
	free(expected);
	return count;
}
