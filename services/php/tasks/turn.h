/*
 * Which node runs a site's scheduled tasks: the one that has the lock of a file in the site's
 * share. The file server gives it to one client at a time, and to another one when that client is
 * silent for `nfs-lease`. The file says up to which minute the tasks that were due have been begun.
 * Their results follow (results.h).
 */
#ifndef SUPERVISOR_SERVICES_TASKS_TURN_H
#define SUPERVISOR_SERVICES_TASKS_TURN_H

#include <time.h>

#define TURN_FILE ".cron"

struct turn {
	const char *directory; /* of the share */
	int fd;		       /* -1: not ours */
	time_t begun;	       /* 0: never */
};

/* Tries to have it; waits for nobody. */
bool turn_take(struct turn *turn);
/* Asks the file server whether it is still ours: this machine may have stood still. */
bool turn_is_ours(const struct turn *turn);
/* Tasks of up to this minute will be begun: on disk before it returns true. */
bool turn_begin(struct turn *turn, time_t minute, const char *results);
/* The same without a new minute, and without waiting for the disks. */
void turn_note(const struct turn *turn, const char *results);

#endif
