/*
 * Within src/cluster only: what the files of the leases share. One struct lease_pass lives while
 * one event is handled. vote_* is the voter's side, hold_* the side of who holds or wants to hold,
 * state_* what nodes tell each other about themselves; lease.c has the beginning and the time.
 */
#ifndef SUPERVISOR_CLUSTER_LEASE_STEP_H
#define SUPERVISOR_CLUSTER_LEASE_STEP_H

#include "src/cluster/lease.h"

#define LEASE_NEVER UINT64_MAX

struct lease_pass {
	struct leases *l;
	struct lease_actions *actions;
	uint64_t now, random;
};

/* lease.c */
/* False: there is no room. */
bool lease_send(struct lease_pass *p, uint16_t to, const struct lease_message *message);
void lease_changed(struct lease_pass *p, size_t i, bool held);
uint64_t lease_random(struct lease_pass *p, uint64_t limit);

static inline bool lease_able(const struct lease *lease, uint16_t member)
{
	uint64_t any = 0;

	for (size_t i = 0; i < LEASE_NODES_MAX / 64; i++)
		any |= lease->rule.able[i];
	return any == 0 || (lease->rule.able[member / 64] >> (member % 64) & 1) != 0;
}

static inline bool lease_holds(const struct lease *lease)
{
	return lease->state == LEASE_HELD || lease->state == LEASE_LEAVING;
}

/* This node is ready for it, and wants it. */
static inline bool lease_wanted(const struct leases *l, const struct lease *lease)
{
	return lease->eligible && !l->draining && !l->lapsing && lease_able(lease, l->self);
}

/* How long voters keep a lease that was let go for its heir. */
static inline uint64_t lease_reserve_ms(const struct leases *l)
{
	return 2 * (uint64_t)l->timers.retry_ms;
}

/* What a node says again and again, it says on one beat for all its leases, and so in one packet. */
static inline uint64_t lease_next_beat_ms(const struct leases *l, uint64_t after_ms)
{
	return after_ms - after_ms % l->timers.renew_ms + l->timers.renew_ms;
}

/* vote.c */
void vote_ask(struct lease_pass *p, size_t i, uint16_t from, uint64_t boot_id, uint64_t stamp);
void vote_release(struct lease_pass *p, size_t i, uint16_t from, uint64_t boot_id,
		  const struct lease_message *message);
bool vote_here(const struct leases *l);

/* hold.c */
void hold_granted(struct lease_pass *p, size_t i, uint16_t voter, uint64_t stamp);
void hold_refused(struct lease_pass *p, size_t i, uint16_t voter, const struct lease_message *m);
void hold_expire(struct lease_pass *p, size_t i);
void hold_eligible(struct lease_pass *p, size_t i, const struct lease_event *event);
void hold_drain(struct lease_pass *p, bool drain);
void hold_lapse(struct lease_pass *p, bool lapse);
void hold_pause(struct lease_pass *p, bool pause);
void hold_move(struct lease_pass *p, size_t i, uint16_t to);
void hold_heir(struct lease_pass *p, size_t i, bool by_operator);
void hold_check(struct lease_pass *p, size_t i);
void hold_soon(struct lease_pass *p, size_t i);
/* All that is due. */
void hold_advance(struct lease_pass *p, size_t i);
uint64_t hold_next_ms(const struct leases *l, size_t i, uint64_t now);

/* state.c */
bool state_is_ready(const struct leases *l, size_t i, uint16_t member, uint64_t now);
void state_member(struct lease_pass *p, uint16_t member, bool alive, uint64_t boot_id);
void state_received(struct lease_pass *p, size_t i, uint16_t from, const struct lease_message *m);
void state_released(struct lease_pass *p, size_t i, uint16_t from, const struct lease_message *m);
void state_announce(struct lease_pass *p, size_t i);
void state_expire(struct lease_pass *p, size_t i);
uint64_t state_next_ms(const struct leases *l, size_t i);

#endif
