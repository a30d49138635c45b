/* What has happened to the cluster's members, for those who follow it (`members --watch`). */
#ifndef SUPERVISOR_INIT_HISTORY_H
#define SUPERVISOR_INIT_HISTORY_H

#include "src/cluster/state.h"

#define HISTORY_EVENTS 256 /* older ones are missed */

/* Besides those of enum member_change. The last two are of the gossip process itself, told of this
 * node. */
enum { HISTORY_CONFLICT = 50, HISTORY_STOPPED, HISTORY_STARTED };

struct history_event {
	uint8_t change;
	uint16_t index; /* of the member */
	struct member_said said;
	uint64_t at_ms; /* loop_now_ms() */
};

struct history {
	/* Numbers [first, next) are at event[number % HISTORY_EVENTS]. */
	uint64_t first, next;
	struct history_event event[HISTORY_EVENTS];
};

const struct history *history(void);
void history_add(uint8_t change, uint16_t index, const struct member_said *said);
/* Places are others from now on: whoever follows begins anew. */
void history_end(void);

/* Adds what has happened between two states of the same nodes. */
void history_follow(const struct cluster_state *before, const struct cluster_state *now);

#endif
