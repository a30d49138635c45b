/* Records the events that two successive views show. Process 1 knows their exact times. */
#ifndef SUPERVISOR_SERVICES_MONITOR_OBSERVE_H
#define SUPERVISOR_SERVICES_MONITOR_OBSERVE_H

#include "src/cli/view.h"

struct observed_address {
	char name[NAME_BYTES];
	char holder[NAME_BYTES]; /* the last other one */
	uint64_t died_ms;	 /* when it was declared dead; 0: it was not */
	bool serves;		 /* this node does */
	unsigned failovers;
};

/* All zero at first. */
struct observer {
	struct observed_address address[CLUSTER_ADDRESSES_MAX];
};

void observe(struct observer *observer, const struct view *before, const struct view *now);

#endif
