/*
 * Limits the events about kernel faults. A fault begins a period, in which each kind has its own
 * allowance: a flood of one kind hides no other. Pure.
 */
#ifndef SUPERVISOR_SERVICES_KERNEL_ALLOWANCE_H
#define SUPERVISOR_SERVICES_KERNEL_ALLOWANCE_H

#include "services/node/kernel/kmsg.h"

#define ALLOWANCE_EVENTS 5
#define ALLOWANCE_MS	 3600000

/* All zero outside a period. */
struct allowance {
	uint64_t end_ms, refused;
	unsigned taken[KMSG_FAULTS];
};

/* Whether this fault may become an event. */
bool allowance_take(struct allowance *allowance, enum kmsg_fault fault, uint64_t now_ms);
/* The rest of the period, for poll(2). -1: there is none. 0: it is over; zero the struct. */
int allowance_left_ms(const struct allowance *allowance, uint64_t now_ms);

#endif
