/*
 * Which of PHP's sessions are old. Pure.
 *
 * A session is its file in .sessions of the share; each page that uses it changes the file's time,
 * which the file server sets. It is old when it was not used for `session.gc_maxlifetime`, and for
 * a day at least: applications set that value in their own code as well, where nobody can read it.
 *
 * Times of files mean something only to the clock that wrote them. A node whose clock is not known
 * to be right therefore removes only what it has itself seen unused for so long.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_OLD_SESSIONS_H
#define SUPERVISOR_SERVICES_SHARE_FILES_OLD_SESSIONS_H

#include <stddef.h>
#include <stdint.h>
#include <time.h>

#define SESSION_LIFETIME_MIN_S (24 * 60 * 60)
#define PARTIAL_LIFETIME_S     (7 * 24 * 60 * 60) /* what an upload that was interrupted has left */

/* What is known of time when a directory is looked at. */
struct session_clock {
	time_t now;	    /* by this machine's clock */
	bool right;	    /* which is set by another */
	uint64_t watched_s; /* so long this node has served the share, and its clock made no jump */
};

/* The largest session.gc_maxlifetime that a text in the form of php.ini sets, 0: none. */
uint64_t session_lifetime(const char *text, size_t size);
/* Whether a session last used at `used` is to go. */
bool session_is_old(const struct session_clock *clock, time_t used, uint64_t lifetime_s);

#endif
