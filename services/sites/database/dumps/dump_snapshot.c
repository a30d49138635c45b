#include "services/sites/database/dumps/dump_snapshot.h"

#include <string.h>

#include "services/sites/database/name_set.h"
#include "src/base/log.h"

#define ROUNDS_MAX   200
#define QUIET_ROUNDS 5 /* later, a new table is no reason for another round */

/* Tables below a MiB are in the order of their names. */
#define BY_SIZE                                                                             \
	"SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() " \
	"AND TABLE_TYPE <> 'VIEW' ORDER BY DATA_LENGTH >> 20 DESC, TABLE_NAME DESC"

struct taking {
	struct dump_snapshot *snapshot;
	struct session *session;
	struct name_set known; /* locked tables, damaged ones, and views */
	char ***damaged;       /* their names, as session_rows() */
	bool found_new, found_gone;
};

/* A view refuses the hint before any of its functions runs, which could be with root's rights. */
static void lock(struct session *session, const char *name)
{
	session_ask(session, "SELECT 1 FROM %s USE INDEX () LIMIT 0",
		    session_identifier(name).text);
	session_finish(session);
}

static bool is_damaged(struct session *session, const char *name, struct arena *arena)
{
	char **row = nullptr;

	lock(session, name);
	if (session_forgive(session, ERROR_NO_TABLE) || session_forgive(session, ERROR_NO_KEY))
		return false;
	session_ask(session, "CHECKSUM TABLE %s", session_identifier(name).text);
	row = *session_rows(session, arena, 2);
	if (session->error > 0 && session->error != ERROR_LOCK_TIMEOUT)
		return session_forgive(session, session->error);
	return row && strcmp(row[1], "NULL") == 0;
}

static void find_damaged(struct taking *t)
{
	size_t count = 0;

	session_ask(t->session, BY_SIZE);
	t->damaged = session_rows(t->session, &t->snapshot->arena, 1);
	for (char ***row = t->damaged; *row; row++) {
		if (!is_damaged(t->session, **row, &t->snapshot->arena))
			continue;
		log_warnx("the table %s is damaged, and is not in the copy",
			  session_title(t->session, **row).text);
		t->damaged[count++] = *row;
	}
	t->damaged[count] = nullptr;
	if (count == 0)
		session_fail(t->session, "found no damaged table to leave out");
}

static void add_table(struct taking *t, const char *name)
{
	struct dump_snapshot *snapshot = t->snapshot;

	session_ask(t->session,
		    "SELECT TABLE_TYPE, ENGINE FROM information_schema.TABLES WHERE "
		    "TABLE_SCHEMA = DATABASE() AND TABLE_NAME = %s",
		    session_literal(name).text);
	char **row = *session_rows(t->session, &snapshot->arena, 2);
	if (!row) {
		session_fail(t->session, "the server does not list %s", t->session->subject);
		return;
	}
	const bool is_sequence = strcmp(row[0], "SEQUENCE") == 0;
	snapshot->has_sequence |= is_sequence;
	snapshot->table = allocated(arena_grow(&snapshot->arena, snapshot->table, snapshot->count,
					       sizeof(*snapshot->table)));
	snapshot->table[snapshot->count++] =
		(struct dump_table){.name = allocated(arena_printf(&snapshot->arena, "%s", name)),
				    .is_sequence = is_sequence,
				    .is_versioned = strcmp(row[0], "SYSTEM VERSIONED") == 0,
				    .has_snapshot = !is_sequence && strcmp(row[1], "InnoDB") == 0};
}

static void lock_new_tables(struct taking *t, const char *listing)
{
	struct session *session = t->session;
	struct arena arena = {};

	t->found_new = t->found_gone = false;
	session_ask(session, "%s", listing);
	for (char ***row = session_rows(session, &arena, 1); *row && !session->error; row++) {
		const char *name = **row;
		if (name_set_has(&t->known, name))
			continue;
		t->found_new = true;
		session->subject = allocated(
			arena_printf(&arena, "the table %s", session_title(session, name).text));
		session_ask(session, "SAVEPOINT before_%zu", t->snapshot->count);
		session_finish(session);
		lock(session, name);
		if (session_forgive(session, ERROR_NO_TABLE)) {
			t->found_gone = true;
			continue;
		}
		name_set_add(&t->known, name);
		if (!session_forgive(session, ERROR_NO_KEY))
			add_table(t, name);
	}
	session->subject = "the database";
	arena_free(&arena);
}

static void begin(struct taking *t)
{
	name_set_free(&t->known);
	t->snapshot->count = 0;
	for (char ***row = t->damaged; row && *row; row++)
		name_set_add(&t->known, **row);
	session_ask(t->session, "START TRANSACTION");
	session_finish(t->session);
	lock_new_tables(t, BY_SIZE);
}

/* A table that is gone before its lock may have another name now. So they are listed again. */
static void lock_all(struct taking *t)
{
	begin(t);
	for (int round = 0; round < ROUNDS_MAX; round++) {
		if (session_forgive(t->session, ERROR_DEADLOCK)) {
			begin(t);
			continue;
		}
		lock_new_tables(t, "SHOW TABLES");
		if (t->session->error != ERROR_DEADLOCK &&
		    !(round < QUIET_ROUNDS ? t->found_new : t->found_gone))
			return;
	}
	session_fail(t->session, "cannot lock the tables: in each of %d tries, one was gone",
		     ROUNDS_MAX);
}

void dump_snapshot_take(struct dump_snapshot *snapshot, struct session *session, bool damaged)
{
	struct taking taking = {.snapshot = snapshot, .session = session};

	*snapshot = (struct dump_snapshot){};
	if (damaged)
		find_damaged(&taking);
	lock_all(&taking);
	name_set_free(&taking.known);
	/* The transaction's moment is that of its first read. */
	for (size_t i = snapshot->count; i-- > 0;) {
		if (!snapshot->table[i].has_snapshot)
			continue;
		session_ask(session, "SELECT 1 FROM %s LIMIT 1",
			    session_identifier(snapshot->table[i].name).text);
		session_finish(session);
		break;
	}
}

void dump_snapshot_release(struct session *session, size_t index)
{
	session_ask(session, "ROLLBACK TO SAVEPOINT before_%zu", index);
	session_finish(session);
}
