/*
 * How far this node has got with draining (cluster_drain()): it is done, and may be switched
 * off as far as this node alone can tell, when it holds no lease, its siblings have had time to
 * turn to others, nobody elsewhere is connected to a TCP socket of its services, and a data node
 * has left the pair. From then on it is done until it drains no more.
 */
#ifndef SUPERVISOR_INIT_DRAIN_H
#define SUPERVISOR_INIT_DRAIN_H

#include "src/init/supervise.h"

/* In each supervise_settle(): looks again, if it is time to. */
void drain_follow(struct supervisor *supervisor);
/* What it waits for, unless that is a lease: one line, "" if nothing. */
const char *drain_awaits(void);
/* When it begins by itself, or looks next; 0: never, or after the next event. */
uint64_t drain_next_ms(void);

#endif
