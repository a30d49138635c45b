/* The database server, run by whoever serves the second address: storage.h. */
#include "tests/sim/storage.h"

#define START_US (500 * STORAGE_US)
#define STOP_US	 (200 * STORAGE_US)
#define SLOW_US	 (8000 * STORAGE_US) /* one in eight: what it has in memory is much */

static void start(struct storage_world *w, unsigned i)
{
	struct storage_server *s = &w->node[i].server;

	/* services/sites/database/server/lock.h */
	if (!storage_completes(w, i) || !storage_lock(w, i, STORAGE_SERVER_LOCK))
		return;
	storage_trace(w, "%s starts the database server", storage_life(w, i));
	*s = (struct storage_server){.number = ++w->servers,
				     .ready_us = w->now + storage_below(w, START_US)};
	if (!storage_has_all(w, i))
		storage_fail(w, "%s starts a database server without all that was committed",
			     storage_life(w, i));
}

/* Nobody may have begun with the files since it did. */
static void write_files(struct storage_world *w, unsigned i)
{
	if (!storage_completes(w, i))
		return;
	if (w->node[i].server.number != w->servers)
		storage_fail(w, "the database servers of both write to the same files");
}

void storage_database_tick(struct storage_world *w, unsigned i)
{
	struct storage_server *s = &w->node[i].server;
	const bool wanted = storage_addressed(w, i, STORAGE_DATABASE);

	if (s->number == 0) {
		if (wanted)
			start(w, i);
		return;
	}
	write_files(w, i);
	if (!wanted && s->end_us == 0)
		s->end_us = w->now + storage_below(w, storage_below(w, 8) ? STOP_US : SLOW_US);
	/* Its last thread ends when the disk has answered. */
	if (s->end_us != 0 && w->now >= s->end_us && !storage_hangs(w, i) &&
	    !w->node[i].drbd.frozen) {
		storage_trace(w, "%s: the database server has ended", storage_life(w, i));
		s->number = 0;
	} else if (s->end_us == 0 && w->now >= s->ready_us && storage_below(w, 10) == 0) {
		storage_commit(w, i);
	}
}
