/* Since when a file server counts as silent. Pure. */
#ifndef SUPERVISOR_SERVICES_SHARE_SILENCE_H
#define SUPERVISOR_SERVICES_SHARE_SILENCE_H

#include <stdbool.h>
#include <stdint.h>

/* A response resets it, with its own time. */
struct silence {
	uint64_t since_ms;
	bool announced, moved;
};

/*
 * A new server gets its own time. The old one may have announced itself just before, so a connection
 * that had to be cut (`moved`) counts again. Each counts once: a stuck server keeps announcing.
 */
static inline void silence_announced(struct silence *silence, bool moved, uint64_t now_ms)
{
	if (!silence->announced || (moved && !silence->moved))
		silence->since_ms = now_ms;
	silence->announced = true;
	silence->moved |= moved;
}

#endif
