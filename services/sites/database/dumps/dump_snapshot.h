/*
 * Fixes the tables of a database at one moment.
 *
 * A transaction does not see later rows, but it cannot read a table that was truncated, altered,
 * renamed or dropped since its moment. So it first takes the lock of each table, which delays only
 * such statements. The tables are in the order of their size. The locks are released in the same
 * order, so that a small table does not wait for the dump of a large one.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_SNAPSHOT_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_SNAPSHOT_H

#include "services/sites/database/dumps/dump_table.h"

struct dump_snapshot {
	struct dump_table *table; /* the largest first */
	size_t count;
	bool has_sequence;
	struct arena arena;
};

/*
 * Errors are the session's. With `damaged`, it leaves out the tables that cannot be read, each with
 * a warning, and fails if there is none. The caller frees the arena.
 */
void dump_snapshot_take(struct dump_snapshot *snapshot, struct session *session, bool damaged);
/* Releases the table with this index, and the later ones. */
void dump_snapshot_release(struct session *session, size_t index);

#endif
