/*
 * All times of a cluster's failover, derived from one knob (`lease` of cluster.conf), and the
 * inequalities between them that make it safe and quick. `supervisor check` and every start refuse
 * a configuration in which one does not hold; `supervisor timers` prints them.
 * docs/concepts/failover.md has the reasons. Pure: no clock in here.
 */
#ifndef SUPERVISOR_CONFIG_TIMERS_H
#define SUPERVISOR_CONFIG_TIMERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "src/config/cluster.h"

#define TIMERS_LEASE_MIN_MS  500
#define TIMERS_LEASE_MAX_MS  30000
#define TIMERS_DRIFT_PERCENT 5 /* a clock is this much too fast or too slow, at most */
#define TIMERS_RULES_MAX     11
#define TIMERS_VALUES_MAX    28

/* Milliseconds. */
struct timers {
	uint32_t lease; /* the knob */
	/* Leases: struct lease_timers of src/cluster/lease.h. */
	uint32_t grant, hold, renew, retry, courtesy;
	/* Fencing: struct fence_timers of src/cluster/fence.h. */
	uint32_t fence_ask, fence_courtesy, fence_show, fence_meet, fence_act, fence_reach;
	/* Gossip: of membership_timers_default; not derived. `dead`: silent that long, at least. */
	uint32_t gossip_tick, gossip_dead;
	/* A data node takes the gossip's word for its peer's death once that has been silent for so
	 * long, at least; DRBD may notice earlier. */
	uint32_t fence_silence;
	/* DRBD: options of drbdsetup(8), of which ping_int and connect_int take whole seconds, the
	 * others tenths. */
	uint32_t drbd_timeout, drbd_ping_int, drbd_ping_timeout, drbd_connect_int;
	uint32_t drbd_ko_count; /* times drbd_timeout */
	uint32_t drbd_lost;	/* what is written and not acknowledged is noticed by then … */
	uint32_t drbd_idle;	/* … and a silent link without writers */
	/* The disk of a data node has done nothing of what it was asked for so long: then its node
	 * does not ask for votes, and then it gives way to its peer. */
	uint32_t disk_silent, disk_patience;
	/* A data node may stand still for so long without a word before, as in a live migration,
	 * and nobody takes it for dead. */
	uint32_t pause;
	/* The hardware watchdog of the data nodes; 0: there is none. */
	uint32_t watchdog, watchdog_feed;
	uint32_t stop; /* a node that loses its right to an address has taken it down by then */
	uint32_t wait; /* strict-reads: a survivor waits for so long; 0: it does not */
	uint32_t failback_min;
};

/* `left` and `right` are expressions in the names of timers_values. */
struct timers_rule {
	const char *why, *left, *right;
	uint32_t left_ms, right_ms;
	bool strict; /* left < right, else left <= right */
	bool holds;
};

struct timers_value {
	const char *name, *what;
	uint32_t ms;
};

/* `watchdog_ms`: of the data nodes' profile, 0: none, or not known. */
void timers_derive(struct timers *timers, const struct cluster *cluster, uint32_t watchdog_ms);
/* What drbd-timeout is when the file does not say it. */
uint32_t timers_drbd_timeout(uint32_t lease_ms);
/* Fill in the arrays, of TIMERS_RULES_MAX and TIMERS_VALUES_MAX; return how many. */
size_t timers_rules(const struct timers *timers, struct timers_rule *rule);
size_t timers_values(const struct timers *timers, struct timers_value *value);

#endif
