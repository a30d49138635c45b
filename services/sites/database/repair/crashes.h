/*
 * Finds the site whose statements crash the server, and locks it out.
 *
 * 1. A crash report has the id of a connection, but no user. So after a crash the next server runs
 *    with a trace: its general log, as a table, which has the user of each statement and event.
 * 2. The trace ends after 15 minutes, or after twice the time between the last two crashes.
 * 3. One crash can hit any thread. A site is locked out when two crashes of a day were in its own.
 * 4. The next server locks the site's accounts before it accepts a connection. From then on that
 *    lock is the only record of it.
 *
 * `directory` is the server's directory. Failures are logged, and leave the site unknown.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_CRASHES_H
#define SUPERVISOR_SERVICES_DATABASE_CRASHES_H

#include "services/sites/database/limits/limits.h"

/* With the lock, before each start. True: it has printed settings for a start with the trace. */
bool crashes_prepare(const char *directory, FILE *settings);

/* For the observer of the server. */
void crashes_note_ready(const char *directory);
void crashes_note(const char *directory);
void crashes_blame(const char *directory, uint64_t connection);

/*
 * For database-limits@, at each look: prints the statements that keep the trace small, and end it.
 * `sql` has the delimiter `//`. False: this server needs no further call.
 */
bool crashes_keep_trace(const char *directory, const struct server_view *view, FILE *sql);
/* Adds a part to the alarm while crashes repeat that have locked nobody out. */
void crashes_add_alarm(const char *directory);

/* Lifts the lock of a site's main account and of its extra users. -1 with a message printed. */
int crashes_unlock(const char *socket, const char *account);

#endif
