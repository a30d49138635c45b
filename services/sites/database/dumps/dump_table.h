/*
 * Writes one table or sequence of a dump (dump.h), whose lock the session holds. Errors are the
 * session's.
 *
 * The server's text for a value is not always that value. It has six digits of a FLOAT. It has `?`
 * for a byte that is no character, and for an emoji in a definition. Two members of an ENUM can
 * have the same text. So the server is asked whether the text leads back to the value. If not, the
 * dump has the bytes or the number.
 *
 * Each column gets a checksum of its values, its members and its default. The server computes it
 * from what it stores, and not from the dump's text.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_TABLE_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_TABLE_H

#include "services/sites/database/dumps/session.h"

/* The `row_end` of a present row in a system-versioned table, before and since MariaDB 11.5. */
#define DUMP_PRESENT_OLD "'2038-01-19 03:14:07.999999'"
#define DUMP_PRESENT	 "'2106-02-07 06:28:15.999999'"

struct dump_table {
	const char *name;
	bool is_sequence, is_versioned;
	bool has_snapshot; /* its rows are those of the transaction's beginning */
};

/* With `locks`, the dump locks the table while it is loaded. */
void dump_table_write(struct session *session, const struct dump_table *table, bool locks,
		      FILE *to);
void dump_table_write_checksums(struct session *session, const struct dump_table *table, FILE *to);

#endif
