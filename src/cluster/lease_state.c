/*
 * What nodes tell each other about themselves: who is ready for a lease, and who holds it. All of
 * this is for choosing well and for asking at the right moment; who may hold is the voters' word
 * alone.
 */
#include "src/cluster/lease_step.h"

/* What is told again without a change: a word may get lost, and who hears it may start anew without
 * anybody's noticing (its gossip process). Silence for longer than STALE_RENEWS is UNABLE. */
#define ALL_RENEWS   8
#define STALE_RENEWS (3 * ALL_RENEWS)

static bool wants(uint8_t state)
{
	return state == LEASE_READY || state == LEASE_ASKING;
}

/* After a flap a node waits until it has been well for a while; the others shall not count on it
 * meanwhile. */
static uint8_t shown(const struct leases *l, const struct lease *lease)
{
	if (lease->state == LEASE_READY && l->now_ms < lease->calm_ms)
		return LEASE_UNABLE;
	return lease->state;
}

uint8_t lease_node_state(const struct leases *l, size_t i, uint16_t member, uint64_t now)
{
	const struct lease_node *node = &l->lease[i].node[member];

	if (now - node->heard_ms > (uint64_t)STALE_RENEWS * l->timers.renew_ms)
		return LEASE_UNABLE;
	return node->state;
}

bool state_is_ready(const struct leases *l, size_t i, uint16_t member, uint64_t now)
{
	return member < l->node_count && member != l->self && l->member[member].alive &&
	       wants(lease_node_state(l, i, member, now));
}

void state_member(struct lease_pass *p, uint16_t member, bool alive, uint64_t boot_id)
{
	struct leases *l = p->l;
	struct lease_member *m = &l->member[member];
	bool other = m->boot_id != boot_id, news = other || m->alive != alive, voter = false;

	m->alive = alive;
	m->boot_id = boot_id;
	if (!news)
		return;
	for (size_t v = 0; v < l->voter_count; v++)
		voter |= l->voter[v] == member;
	for (size_t i = 0; i < l->count; i++) {
		struct lease_node *node = &l->lease[i].node[member];
		node->told = LEASE_UNABLE;
		if (other || !alive) {
			node->state = LEASE_UNABLE;
			node->since_ms = 0;
		}
		/* Its new life holds nothing; what the old one was promised runs out by time. */
		if (other && l->lease[i].holder == member)
			l->lease[i].holder = LEASE_NONE;
		if (alive && voter)
			hold_soon(p, i);
	}
}

static void free_for(struct lease_pass *p, size_t i, uint16_t heir)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];

	lease->holder = LEASE_NONE;
	lease->holder_until_ms = p->now;
	if (heir != LEASE_NONE && heir != l->self)
		lease->holder_until_ms += lease_reserve_ms(l);
}

void state_received(struct lease_pass *p, size_t i, uint16_t from, const struct lease_message *m)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	struct lease_node *node = &lease->node[from];

	if (m->state > LEASE_LEAVING || !lease_able(lease, from))
		return;
	if (wants(m->state) && !wants(node->state))
		node->since_ms = p->now;
	node->state = m->state;
	node->heard_ms = p->now;
	if (m->state == LEASE_HELD || m->state == LEASE_LEAVING) {
		lease->seen_held = true;
		/* Two who both believe to hold it: this node's clock may have stood still. */
		if (lease_holds(lease)) {
			hold_check(p, i);
			return;
		}
		lease->vacated_until_ms = 0;
		lease->holder = from;
		lease->holder_until_ms = p->now + l->timers.grant_ms;
	} else if (lease->holder == from) {
		free_for(p, i, m->about);
	}
}

void state_released(struct lease_pass *p, size_t i, uint16_t from, const struct lease_message *m)
{
	struct lease *lease = &p->l->lease[i];

	if (!lease_able(lease, from))
		return;
	if (lease->holder == from) {
		lease->vacated_until_ms = p->now + p->l->timers.grant_ms;
		free_for(p, i, m->about);
	}
	if (m->about == p->l->self)
		hold_heir(p, i, m->state == LEASE_LEAVING);
}

/* --- telling */

void state_announce(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint8_t state = shown(l, lease);
	bool again = p->now >= lease->tell_due_ms, all = p->now >= lease->tell_all_ms;
	/* The others count its time from its last word, also from one that it is leaving. */
	const bool runs_out = (l->lapsing || l->pausing) && lease_holds(lease);
	struct lease_message m = {
		.kind = LEASE_STATE,
		.state = state,
		.lease = (uint16_t)i,
		.about = LEASE_NONE,
	};

	if (lease->repeats)
		m.about = lease->release.about;
	for (uint16_t n = 0; n < l->node_count; n++) {
		struct lease_node *node = &lease->node[n];
		bool part = node->state != LEASE_UNABLE || lease->holder == n;
		if (n == l->self || !l->member[n].alive || runs_out)
			continue;
		if (node->told == state && (state == LEASE_UNABLE || !(all || (again && part))))
			continue;
		if (lease_send(p, n, &m))
			node->told = state;
	}
	const uint64_t soon_ms = lease_next_beat_ms(l, p->now);
	const uint64_t later_ms = soon_ms + (uint64_t)(ALL_RENEWS - 1) * l->timers.renew_ms;
	if (again)
		lease->tell_due_ms = lease_holds(lease) ? soon_ms : later_ms;
	if (all)
		lease->tell_all_ms = later_ms;
}

/* A dead one says nothing more: it is believed to be the holder for as long as it may be. */
static bool holder_is_dead(const struct leases *l, const struct lease *lease)
{
	return lease->holder < l->node_count && lease->holder != l->self &&
	       !l->member[lease->holder].alive;
}

void state_expire(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	if (holder_is_dead(p->l, lease) && p->now >= lease->holder_until_ms)
		lease->holder = LEASE_NONE;
}

uint64_t state_next_ms(const struct leases *l, size_t i)
{
	const struct lease *lease = &l->lease[i];
	uint64_t next = lease->state == LEASE_UNABLE ? LEASE_NEVER : lease->tell_due_ms;

	if (holder_is_dead(l, lease) && lease->holder_until_ms < next)
		next = lease->holder_until_ms;
	return next;
}
