/* Since when a file server counts as silent. Pure. */
#ifndef SUPERVISOR_SERVICES_SHARE_SILENCE_H
#define SUPERVISOR_SERVICES_SHARE_SILENCE_H

#include <stdint.h>

#define SILENCE_MS 6000 /* without a response: a web node suspends the site */

struct silence {
	uint64_t heard_ms; /* the last response */
	uint64_t since_ms; /* that, or an announcement after it */
};

/*
 * A new server gets its own time, also if the old one has announced itself just before. Late
 * announcements do not count: a stuck server keeps sending them.
 */
static inline void silence_announced(struct silence *silence, uint64_t now_ms)
{
	if (now_ms - silence->heard_ms < SILENCE_MS)
		silence->since_ms = now_ms;
}

#endif
