/* The addresses: the program's leases, and what acts on them on the two data nodes: storage.h. */
#include "tests/sim/storage.h"

#include <string.h>

#define STALE_LIMIT (1700u * STORAGE_US) /* 1.52 s to notice it, and to be told */

/* As src/config/timers.c derives them from the knob. */
static const struct lease_timers timers = {
	.grant_ms = 1000, .hold_ms = 800, .renew_ms = 250, .retry_ms = 200, .courtesy_ms = 300};

static void set_timer(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	const uint64_t next = lease_next_ms(&n->leases);
	if (next == UINT64_MAX)
		return;
	const uint64_t at = storage_when_us(w, n, next);
	if (n->lease_timer_us > w->now && n->lease_timer_us <= at)
		return;
	n->lease_timer_us = at;
	storage_post(w,
		     (struct storage_event){.kind = AT_LEASE_TIMER,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .process = n->process},
		     at);
}

void storage_lease_step(struct storage_world *w, unsigned i, struct lease_event event)
{
	struct storage_node *n = &w->node[i];
	static struct lease_actions actions;
	if (!w->plan.leases || !n->up)
		return;
	event.random = storage_below(w, UINT64_C(1) << 40);
	lease_step(&n->leases, &event, storage_local_ms(w, n), &actions);
	for (size_t k = 0; k < actions.count; k++) {
		const struct lease_action *action = &actions.action[k];
		if (action->type == LEASE_SEND) {
			if (action->to < STORAGE_NODES)
				storage_send(w, i, action->to, NULL, &action->message);
			continue;
		}
		storage_post(w,
			     (struct storage_event){.kind = AT_TOLD_LEASE,
						    .node = (uint8_t)i,
						    .boot = n->boot,
						    .told = *action},
			     w->now + 300);
	}
	set_timer(w, i);
}

void storage_lease_by_fence(struct storage_world *w, unsigned i)
{
	const struct storage_node *n = &w->node[i];
	struct lease_event event;
	while (w->plan.leases && n->up &&
	       fence_lease_event(&n->fence, &n->leases, storage_local_ms(w, n), &event))
		storage_lease_step(w, i, event);
}

/* --- what acts */

static bool may_serve(const struct storage_world *w, unsigned i)
{
	const struct storage_node *n = &w->node[i];
	return i < 2 && n->up && n->told_may_write && storage_mounted(w, i) && !n->dlm.unmount &&
	       !n->leaving;
}

static bool in_time(const struct storage_world *w, unsigned i, unsigned lease)
{
	const struct storage_node *n = &w->node[i];
	return n->up && n->paused_until <= w->now &&
	       storage_local_ms(w, n) < n->actor[lease].until_ms;
}

/* The server's threads may still be there when nothing reaches them any more. Who has yielded does
 * not wait for them. */
static bool in_use(const struct storage_world *w, unsigned i, unsigned lease)
{
	const struct storage_actor *a = &w->node[i].actor[lease];
	return a->told || (w->now < a->stopped_us && !fence_has_yielded(&w->node[i].fence.kept));
}

bool storage_addressed(const struct storage_world *w, unsigned i, unsigned lease)
{
	const struct storage_actor *a = &w->node[i].actor[lease];
	return in_time(w, i, lease) && a->told && w->now >= a->start_us &&
	       w->node[i].told_may_write;
}

static void report(struct storage_world *w, unsigned i, unsigned lease)
{
	struct storage_actor *a = &w->node[i].actor[lease];
	if (a->said_able != may_serve(w, i))
		storage_trace(w, "data%u is %s for address %u", i + 1,
			      a->said_able ? "no more able" : "able", lease);
	a->said_able = may_serve(w, i);
	a->said_used = in_use(w, i, lease);
	storage_lease_step(w, i,
			   (struct lease_event){.type = LEASE_ELIGIBLE,
						.lease = (uint16_t)lease,
						.eligible = a->said_able,
						.in_use = a->said_used,
						.seen = a->serial});
}

/* Threads that wait for a disk end when that answers. */
static void stop(struct storage_world *w, unsigned i, struct storage_actor *a)
{
	const uint64_t from_us = storage_hangs(w, i) ? w->node[i].drbd.hangs_until : w->now;
	if (a->told)
		a->stopped_us = from_us + storage_below(w, 100 * STORAGE_US);
	a->told = false;
}

static void told(struct storage_world *w, unsigned i, const struct lease_action *action)
{
	struct storage_actor *a = &w->node[i].actor[action->lease];
	if (a->serial != action->serial)
		storage_trace(w, "data%u %s address %u", i + 1,
			      action->held ? "holds" : "lets go of", action->lease);
	a->serial = action->serial;
	if (action->held) {
		a->until_ms = action->until_ms;
		if (!a->told && in_time(w, i, action->lease)) {
			a->told = true;
			a->start_us =
				w->now + storage_between(w, 10 * STORAGE_US, 200 * STORAGE_US);
			w->serves++;
		}
	} else {
		stop(w, i, a);
	}
	report(w, i, action->lease);
}

/* What is out of date may be read for as long as it takes to notice that the link is lost, where
 * the other one has noticed already: docs/concepts/failover.md, "Limits". */
static void read_one(struct storage_world *w, unsigned i, unsigned lease)
{
	struct storage_node *n = &w->node[i];
	struct storage_actor *a = &n->actor[lease];
	const struct storage_drbd *d = &n->drbd, *p = &w->node[!i].drbd;
	if (!storage_addressed(w, i, lease) || !storage_mounted(w, i)) {
		a->stale_us = 0;
		return;
	}
	w->reads++;
	/* Linked and frozen: there is no disk at all to read from. */
	if (storage_has_all(w, i) || (d->connected && d->frozen)) {
		a->stale_us = 0;
		return;
	}
	if (n->fence.kept.state == FENCE_SOLO ||
	    (d->connected && p->connected && d->connection == p->connection))
		storage_fail(w, "%s serves what is out of date", storage_life(w, i));
	if (a->stale_us == 0)
		a->stale_us = w->now;
	if (w->now - a->stale_us > STALE_LIMIT)
		storage_fail(w, "%s goes on serving what is out of date", storage_life(w, i));
}

void storage_lease_tick(struct storage_world *w, unsigned i)
{
	if (!w->plan.leases)
		return;
	for (unsigned lease = 0; lease < STORAGE_LEASES; lease++) {
		struct storage_actor *a = &w->node[i].actor[lease];
		if (a->told && !in_time(w, i, lease))
			stop(w, i, a);
		if (a->said_able != may_serve(w, i) || a->said_used != in_use(w, i, lease))
			report(w, i, lease);
		read_one(w, i, lease);
	}
}

/* One node serves an address, whatever its storage is like. */
void storage_lease_check(struct storage_world *w)
{
	for (unsigned lease = 0; w->plan.leases && lease < STORAGE_LEASES; lease++) {
		if (storage_addressed(w, 0, lease) && storage_addressed(w, 1, lease))
			storage_fail(w, "both serve address %u", lease);
	}
}

/* --- events */

void storage_lease_event(struct storage_world *w, const struct storage_event *event)
{
	const unsigned i = event->node;
	if (event->kind == AT_TOLD_LEASE) {
		told(w, i, &event->told);
	} else if (event->process == w->node[i].process) {
		storage_lease_by_fence(w, i);
		storage_lease_step(w, i, (struct lease_event){.type = LEASE_TIME});
	}
}

void storage_lease_start(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	static const uint16_t voter[STORAGE_NODES] = {0, 1, 2, 3, 4};
	static const struct lease_rule rule[STORAGE_LEASES] = {
		{.prefer = 0, .able = {3}},
		{.prefer = 1, .able = {3}},
	};
	const struct lease_config config = {
		.timers = timers,
		.count = STORAGE_LEASES,
		.node_count = w->plan.voters,
		.voter_count = w->plan.voters,
		.self = (uint16_t)i,
		.voter = voter,
		.voters_hash = 43,
		.boot_id = n->boot,
		.rule = rule,
	};
	if (!w->plan.leases)
		return;
	n->lease_timer_us = 0;
	lease_init(&n->leases, &config, storage_local_ms(w, n));
	for (unsigned lease = 0; lease < STORAGE_LEASES; lease++)
		report(w, i, lease);
}

void storage_lease_crash(struct storage_world *w, unsigned i)
{
	memset(w->node[i].actor, 0, sizeof(w->node[i].actor));
	memset(&w->node[i].server, 0, sizeof(w->node[i].server));
}
