/* Since when a file server counts as silent. Pure. */
#ifndef SUPERVISOR_SERVICES_SHARE_SILENCE_H
#define SUPERVISOR_SERVICES_SHARE_SILENCE_H

#include <stdint.h>

/* After so long without a response, a web node suspends the site. A takeover must fit in. */
static inline uint32_t silence_limit_ms(uint32_t lease_ms)
{
	return 5000 + (lease_ms > 1000 ? lease_ms : 1000);
}

struct silence {
	uint64_t heard_ms; /* the last response */
	uint64_t since_ms; /* that, or an announcement after it */
	uint32_t limit_ms;
};

/*
 * A new server gets its own time, also if the old one has announced itself just before. Late
 * announcements do not count: a stuck server keeps sending them.
 */
static inline void silence_announced(struct silence *silence, uint64_t now_ms)
{
	if (now_ms - silence->heard_ms < silence->limit_ms)
		silence->since_ms = now_ms;
}

#endif
