/*
 * Which sites are awake. Pure.
 *
 * A site that is not awake sleeps or rests. A sleeping one has its services, and its memory is
 * paged out (swap.h). A resting one has no services.
 *
 * 1. A site that is wanted wakes if there is room. The one that has waited longest is first, and a
 *    client comes before a scheduled task.
 * 2. There is room while the node keeps its reserve of memory, with something set aside for each site
 *    that is just starting. More than two start together only if each could be a real application:
 *    all sites of a dead node come at once.
 * 3. A site sleeps when its time is over and it is not busy. It rests after a day, or at once if the
 *    swap has no room.
 * 4. Without room, the site that was unused for longest sleeps early. One in each round: the memory
 *    takes a moment to become free. If none can, or the swap is full, the oldest sleepers rest.
 * 5. If half of the reserve is gone and all sites are in use, the one that woke last is stopped.
 * 6. A site gets new workers after an idle minute. A used one keeps the heap of its largest page.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_PLAN_H
#define SUPERVISOR_SERVICES_WAKE_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "services/php/wake/swap.h"

#define PLAN_SITE_BYTES	 (UINT64_C(16) << 20)
#define PLAN_STARTING_MS 5000
#define PLAN_IN_USE_MS	 3000 /* after a request */
#define PLAN_RENEW_MS	 60000
#define PLAN_SLEEP_MS	 (UINT64_C(24) * 3600 * 1000)
#define PLAN_EVICT_MS	 500 /* between two rounds of rules 4 and 5 */

enum verdict {
	VERDICT_NONE,
	VERDICT_WAKE,
	VERDICT_REST,
	VERDICT_STOP,
	VERDICT_RENEW,
	VERDICT_SLEEP
};

struct sleeper {
	bool awake, asleep; /* neither: it rests */
	bool busy;	    /* with a request, a session or a task */
	bool task_due;
	bool worn;	     /* used since it last got new workers */
	uint64_t wanted_ms;  /* since when a client waits; 0: none does */
	uint64_t changed_ms; /* when it last woke, or ceased to be awake */
	uint64_t starting_until_ms, used_ms, until_ms;
	enum verdict verdict;
	const char *trouble; /* the text of its alarm */
	uint64_t trouble_until_ms;
};

struct room {
	uint64_t now_ms, available_bytes, total_bytes;
	enum swap_state swap;
	uint64_t evicted_ms; /* kept by plan_decide() */
};

/* Sets each verdict. */
void plan_decide(struct room *room, struct sleeper *site, size_t count);

#endif
