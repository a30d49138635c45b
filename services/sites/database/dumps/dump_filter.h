/*
 * Checks SQL that is to be loaded, and adapts the dump of another server so that a site's user can
 * load it into the site's database:
 *
 *  - MySQL 8's collations (utf8mb4_0900_ai_ci) get MariaDB's names;
 *  - DEFINER clauses are removed, so views, triggers and routines belong to the site's user;
 *  - the old database's name means the site's database, which is never dropped;
 *  - replication settings, which only an administrator may make, are left out;
 *  - the strings of an INSERT that is too long for the server are sent before it, in pieces.
 *
 * Values are never changed. Lines keep their numbers, since the client's messages name them.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_FILTER_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_FILTER_H

#include "services/sites/database/dumps/dump_reader.h"

/* Our own dumps have one of these statements first: nightly ones, and copies (copy.h). */
#define DUMP_NIGHTLY_MARK "DO 'nightly dump'"
#define DUMP_COPY_MARK \
	"BEGIN NOT ATOMIC FOR o IN (\nSELECT IF(TABLE_TYPE = 'VIEW', 'VIEW', 'TABLE')"

/* Begins a comment with the checksum and the name of a column (dump_table.h). */
#define DUMP_CHECKSUM "-- Checksum "

/* Programs are triggers, views, routines and events. Only our own dumps can be split. */
enum dump_part { DUMP_ALL, DUMP_TABLES, DUMP_PROGRAMS, DUMP_DROPS };

/* Set the first two members, and all else to zero. */
struct dump_filter {
	const char *database;	/* the site's */
	size_t statement_limit; /* bytes */
	enum dump_part part;	/* what dump_filter_copy() writes */

	char old[SQL_NAME_BYTES]; /* the dump's database; "": unknown */
	bool used;		  /* `old` is from a USE statement */
	char *created;		  /* names that the dump creates, each between two NULs */
	size_t created_bytes;
	bool has_statement, php_my_admin, is_own, has_sequence;
	bool replaces;	 /* tables or rows, whose numbers may then mean something else */
	char *checksums; /* those lines; NULL: it has none */
	size_t checksums_bytes;
	const char *missing; /* the end that the dump's beginning has announced */
};

/* Reads the whole input. -1 with a message printed: it is empty, cut off, has a command of the
 * client, or is of several databases. */
int dump_filter_check(struct dump_filter *filter, FILE *from);
/* Reads the checked input again and writes the adapted SQL. -1 with a message printed, or without
 * one if `to` cannot be written. */
int dump_filter_copy(struct dump_filter *filter, FILE *from, FILE *to);
/* Reads the checked input again, and calls `each` for the line, kind and name of each program. */
int dump_filter_programs(const struct dump_filter *filter, FILE *from, void *owner,
			 void (*each)(void *owner, unsigned long line, const char *title));
void dump_filter_free(struct dump_filter *filter);

#endif
