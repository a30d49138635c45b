/*
 * The states that restores have replaced (changeover.h), in a task in the site's folder there.
 *
 * The latest is `before`, and the others are `before-TIME`. The time is that of the restore, in
 * seconds, and differs for each. `before` has it in its file `time`, or else as its own.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_KEPT_H
#define SUPERVISOR_SERVICES_BACKUP_KEPT_H

#include <time.h>

#define KEPT_LATEST "before"
#define KEPT_DAYS   7

/* Makes a state the latest. If this is interrupted and the state still exists, repeat it. */
void kept_add(const char *state);
/* Keeps a state, but not as the latest. */
void kept_add_aside(const char *state);
/* That of the last restore up to this time, which may be REQUEST_LATEST. */
const char *kept_find(const char *site, time_t as_of);
/* Logs the command that returns to each. */
void kept_list(const char *site);
/* Removes those up to this time, and returns their number. */
size_t kept_remove(time_t until);

#endif
