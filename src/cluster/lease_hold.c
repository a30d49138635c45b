/*
 * The side of who holds a lease or wants to. READY, nobody holds it: ask the voters (ASKING). A
 * majority says yes: HELD, until hold_ms after the sending of the oldest question that this
 * majority said yes to. Each later yes moves that on. LEAVING is HELD for the voters, but not for
 * whoever acts.
 */
#include "src/cluster/lease_step.h"

/* So many losses within so many grants make a flap; each further one doubles the time that a node
 * has to be well before it counts again. */
#define FLAP_LOSSES  3
#define FLAP_GRANTS  60
#define CALM_DOUBLES 6
/* When nobody is known to have held it ever, and the preferred node is there but not ready yet: the
 * others wait so many grants for it. */
#define FIRST_GRANTS   5
#define RANK_MAX       3 /* so many turns are waited for at most */
#define TRIES_MAX      4 /* refused so often, the pause does not grow any more */
#define QUESTIONS      3 /* so many without an answer that settles it: a long pause */
#define URGENT_MS      5 /* the heir asks again after so long at first, until the others know, too */
#define RELEASE_REPEAT 2
#define MOVE_GRANTS    3 /* a holder that does not obey for so long will not */

static size_t majority(const struct leases *l)
{
	return l->voter_count / 2 + 1;
}

/* Answers carry the question's stamp: so one that was meant for an earlier life of this node, whose
 * clock was another, is not taken for an answer to this one. */
#define TAG_BITS 24

static uint64_t to_stamp(const struct leases *l, uint64_t ms)
{
	return ms << TAG_BITS | (l->boot_id & ((1u << TAG_BITS) - 1));
}

/* Takes small arrays to pieces: the n-th largest (n from 1). */
static uint64_t nth_largest(uint64_t *value, size_t count, size_t n)
{
	for (size_t i = 0; i < n; i++)
		for (size_t j = i + 1; j < count; j++)
			if (value[j] > value[i]) {
				uint64_t swapped = value[i];
				value[i] = value[j];
				value[j] = swapped;
			}
	return n && n <= count ? value[n - 1] : 0;
}

/* The newest question such that a majority said yes to it or to a newer one; 0: there is none. */
static uint64_t agreed_stamp(const struct leases *l, const struct lease *lease)
{
	uint64_t stamp[LEASE_VOTERS_MAX];

	for (size_t v = 0; v < l->voter_count; v++)
		stamp[v] = lease->vote[v].yes_ms;
	return nth_largest(stamp, l->voter_count, majority(l));
}

/* Answers to what was asked until now are void from now on. */
static void forget_votes(struct leases *l, struct lease *lease)
{
	lease->floor_ms = lease->stamp_ms;
	lease->refused = 0;
	for (size_t v = 0; v < l->voter_count; v++)
		lease->vote[v].yes_ms = 0;
}

/* Who acts on the lease here, an earlier process' words included, is at rest and knows why. */
static bool may_release(const struct lease_pass *p, const struct lease *lease)
{
	return !lease->in_use && (!lease->told || lease->seen == lease->serial) &&
	       p->now >= p->l->quiet_until_ms;
}

static void send_release(struct lease_pass *p, size_t i, const struct lease_message *m)
{
	struct leases *l = p->l;
	bool heir_told = m->about == LEASE_NONE;

	for (size_t v = 0; v < l->voter_count; v++) {
		if (l->voter[v] == l->self)
			vote_release(p, i, l->self, l->boot_id, m);
		else
			lease_send(p, l->voter[v], m);
		heir_told |= l->voter[v] == m->about;
	}
	if (!heir_told)
		lease_send(p, m->about, m);
}

static void release(struct lease_pass *p, size_t i, uint16_t heir, bool by_operator)
{
	struct lease *lease = &p->l->lease[i];
	struct lease_message m = {
		.kind = LEASE_RELEASE,
		.state = by_operator ? LEASE_LEAVING : 0,
		.lease = (uint16_t)i,
		.about = heir,
		.stamp = to_stamp(p->l, lease->stamp_ms),
	};

	forget_votes(p->l, lease);
	send_release(p, i, &m);
	lease->release = m;
}

static void rest(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	lease->state = lease_wanted(p->l, lease) ? LEASE_READY : LEASE_UNABLE;
	lease->heir = LEASE_NONE;
	lease->by_operator = lease->stay = false;
}

/* --- who may expect it */

/* How many nodes that are ready come before this one. */
static unsigned rank(const struct leases *l, size_t i, uint64_t now)
{
	const struct lease *lease = &l->lease[i];
	size_t turn = l->node_count, own = (l->self + i) % turn;
	unsigned before = 0;

	if (lease->rule.prefer == l->self)
		return 0;
	for (uint16_t n = 0; n < l->node_count && before < RANK_MAX; n++)
		if (state_is_ready(l, i, n, now))
			before += n == lease->rule.prefer || (n + i) % turn < own;
	return before;
}

static uint16_t best_heir(const struct leases *l, size_t i, uint64_t now)
{
	const struct lease *lease = &l->lease[i];
	uint16_t best = LEASE_NONE;

	if (lease->rule.prefer < l->node_count && state_is_ready(l, i, lease->rule.prefer, now))
		return lease->rule.prefer;
	for (uint16_t n = 0; n < l->node_count; n++)
		if (state_is_ready(l, i, n, now) &&
		    (best == LEASE_NONE || (n + i) % l->node_count < (best + i) % l->node_count))
			best = n;
	return best;
}

static bool first_waits(const struct leases *l, const struct lease *lease)
{
	uint16_t prefer = lease->rule.prefer;

	return !lease->seen_held && prefer < l->node_count && prefer != l->self &&
	       l->member[prefer].alive && lease->node[prefer].state == LEASE_UNABLE;
}

/* Since when the preferred node, if that is another one, is ready; 0: it is not. */
static uint64_t prefer_since(const struct leases *l, size_t i, uint64_t now)
{
	uint16_t prefer = l->lease[i].rule.prefer;

	return state_is_ready(l, i, prefer, now) ? l->lease[i].node[prefer].since_ms : 0;
}

/* READY: when to ask. */
static uint64_t ask_time(const struct leases *l, size_t i, uint64_t now)
{
	const struct lease *lease = &l->lease[i];
	uint64_t due = lease->backoff_ms;

	if (!lease_wanted(l, lease))
		return LEASE_NEVER;
	if (lease->holder_until_ms > due)
		due = lease->holder_until_ms;
	if (lease->in_use || now < lease->urgent_until_ms)
		return due;
	if (now < lease->calm_ms && best_heir(l, i, now) != LEASE_NONE && lease->calm_ms > due)
		due = lease->calm_ms;
	uint64_t free_ms = lease->holder_until_ms > lease->eligible_ms ? lease->holder_until_ms
								       : lease->eligible_ms;
	uint64_t prefer_ms = prefer_since(l, i, now);
	if (prefer_ms > free_ms) /* it asks now as well */
		free_ms = prefer_ms;
	uint64_t turn = free_ms + (uint64_t)rank(l, i, now) * l->timers.courtesy_ms;
	uint64_t first = lease->eligible_ms + (uint64_t)FIRST_GRANTS * l->timers.grant_ms;
	if (turn > due)
		due = turn;
	if (first > due && first_waits(l, lease))
		due = first;
	return due;
}

/* --- holding */

static void hold(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	lease->state = LEASE_HELD;
	lease->stay = lease->by_operator;
	lease->vacated = p->now < lease->vacated_until_ms;
	lease->by_operator = false;
	lease->seen_held = true;
	lease->tries = 0;
	lease->repeats = 0;
	lease->urgent_until_ms = 0;
	lease->holder = p->l->self;
	lease->heir = LEASE_NONE;
	lease->tell_due_ms = lease->tell_all_ms = p->now;
	if (++lease->serial == 0)
		lease->serial = 1;
}

/* After a flap: it has to be well for so long before it counts again. */
static void calm_down(struct lease_pass *p, struct lease *lease)
{
	uint64_t grant_ms = p->l->timers.grant_ms;

	lease->calm_ms = 0;
	if (p->now - lease->lost_ms >= FLAP_GRANTS * grant_ms || lease->losses < FLAP_LOSSES)
		return;
	lease->calm_ms = p->now + (grant_ms << (lease->losses - FLAP_LOSSES));
}

static void note_loss(struct lease_pass *p, struct lease *lease)
{
	if (p->now - lease->lost_ms >= (uint64_t)FLAP_GRANTS * p->l->timers.grant_ms)
		lease->losses = 0;
	lease->lost_ms = p->now;
	if (lease->losses < FLAP_LOSSES + CALM_DOUBLES)
		lease->losses++;
	calm_down(p, lease);
}

/* Stop acting as holder; for the voters this node still is. */
static void leave(struct lease_pass *p, size_t i, uint16_t heir, bool by_operator)
{
	struct lease *lease = &p->l->lease[i];

	if (lease->state != LEASE_HELD)
		return;
	lease->state = LEASE_LEAVING;
	lease->heir = heir;
	lease->by_operator = by_operator;
	lease->tell_due_ms = p->now;
	if (++lease->serial == 0)
		lease->serial = 1;
	lease_changed(p, i, false);
}

/* It is over: by time, or by word of the voters. They are told nothing: who acts may need what is
 * left of their promise to come to rest. */
static void lose(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	bool was_held = lease->state == LEASE_HELD;

	lease->until_ms = p->now;
	lease->vacated_until_ms = 0;
	if (was_held) {
		if (++lease->serial == 0)
			lease->serial = 1;
		lease_changed(p, i, false);
		note_loss(p, lease);
	}
	forget_votes(l, lease);
	rest(p, i);
	lease->holder = LEASE_NONE;
	lease->holder_until_ms = p->now;
	lease->backoff_ms = p->now + lease_random(p, l->timers.retry_ms);
	lease->tell_due_ms = p->now;
}

void hold_expire(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	if (lease_holds(lease) && p->now >= lease->until_ms)
		lose(p, i);
}

/* The votes have changed. */
static void settle(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint64_t agreed = agreed_stamp(l, lease);
	uint64_t until = agreed ? agreed + l->timers.hold_ms : 0;

	if (until <= p->now) {
		if (lease_holds(lease))
			lose(p, i);
		return;
	}
	if (agreed == lease->stamp_ms)
		lease->ask_due_ms = lease_next_beat_ms(l, lease->stamp_ms);
	if (lease_holds(lease) && until == lease->until_ms)
		return;
	lease->until_ms = until;
	if (lease->state == LEASE_ASKING)
		hold(p, i);
	if (lease->state == LEASE_HELD)
		lease_changed(p, i, true);
}

static size_t voter_place(const struct leases *l, uint16_t member)
{
	size_t v = 0;

	while (v < l->voter_count && l->voter[v] != member)
		v++;
	return v;
}

/* When the question was asked that this answers; 0: none that matters. */
static uint64_t asked_ms(const struct leases *l, const struct lease *lease, uint64_t stamp)
{
	uint64_t ms = stamp >> TAG_BITS;
	bool matters = stamp == to_stamp(l, ms) && ms > lease->floor_ms && ms <= lease->stamp_ms &&
		       lease->state >= LEASE_ASKING;

	return matters ? ms : 0;
}

void hold_granted(struct lease_pass *p, size_t i, uint16_t voter, uint64_t stamp)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint64_t asked = asked_ms(l, lease, stamp);
	size_t v = voter_place(l, voter);

	if (v == l->voter_count || asked <= lease->vote[v].yes_ms)
		return;
	lease->vote[v].yes_ms = asked;
	lease->refused &= ~(1u << v);
	settle(p, i);
}

/* --- refusals */

/* Those that have not run out while the others were on their way. */
static size_t refusals(const struct leases *l, const struct lease *lease, uint64_t now)
{
	size_t n = 0;

	for (size_t v = 0; v < l->voter_count; v++)
		n += (lease->refused >> v & 1) && lease->vote[v].refused_until_ms > now;
	return n;
}

/* Whom a majority takes for the holder. */
static uint16_t refused_for(const struct leases *l, const struct lease *lease)
{
	for (size_t v = 0; v < l->voter_count; v++) {
		size_t same = 0;
		if (!(lease->refused >> v & 1) || lease->vote[v].refused_for == LEASE_NONE)
			continue;
		for (size_t w = v; w < l->voter_count; w++)
			same += (lease->refused >> w & 1) &&
				lease->vote[w].refused_for == lease->vote[v].refused_for;
		if (same >= majority(l))
			return lease->vote[v].refused_for;
	}
	return LEASE_NONE;
}

/* When a majority could say yes. Only refusals count that will not be taken back: those of voters
 * that have just started, and those in favour of a holder with a majority. */
static uint64_t free_time(const struct leases *l, const struct lease *lease, uint16_t holder)
{
	uint64_t until[LEASE_VOTERS_MAX] = {0};

	for (size_t v = 0; v < l->voter_count; v++) {
		const struct lease_vote *vote = &lease->vote[v];
		if ((lease->refused >> v & 1) &&
		    (vote->refused_for == LEASE_NONE || vote->refused_for == holder))
			until[v] = vote->refused_until_ms;
	}
	return nth_largest(until, l->voter_count, l->voter_count - majority(l) + 1);
}

/* When the last refusal of the present question runs out; 0: there is none. */
static uint64_t refused_until(const struct leases *l, const struct lease *lease)
{
	uint64_t last_ms = 0;

	for (size_t v = 0; v < l->voter_count; v++)
		if ((lease->refused >> v & 1) && lease->vote[v].refused_until_ms > last_ms)
			last_ms = lease->vote[v].refused_until_ms;
	return last_ms;
}

static void give_up(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint16_t holder = refused_for(l, lease);
	uint64_t free_ms = free_time(l, lease, holder);
	uint64_t spread = l->timers.retry_ms;

	if (holder != LEASE_NONE) {
		lease->vacated_until_ms = 0;
		lease->holder = holder;
		lease->seen_held = true;
	}
	if (free_ms > lease->holder_until_ms)
		lease->holder_until_ms = free_ms;
	if (!lease->refused) {
		/* Perhaps all hear this node, and give it their votes, while it hears nobody: it
		 * must not stand in the way of others. */
		lease->backoff_ms =
			p->now + l->timers.grant_ms + lease_random(p, l->timers.grant_ms);
	} else if (free_ms <= p->now) {
		/* Two who ask at once must not do so for ever. */
		lease->tries = (uint8_t)(lease->tries < TRIES_MAX ? lease->tries + 1 : TRIES_MAX);
		lease->backoff_ms = p->now + 1 + lease_random(p, spread << (lease->tries - 1)) +
				    (uint64_t)rank(l, i, p->now) * l->timers.courtesy_ms;
	}
	rest(p, i);
	if (may_release(p, lease))
		release(p, i, LEASE_NONE, false);
	else
		forget_votes(l, lease);
}

void hold_refused(struct lease_pass *p, size_t i, uint16_t voter, const struct lease_message *m)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint64_t asked = asked_ms(l, lease, m->stamp);
	uint64_t most_ms = 2 * (uint64_t)l->timers.grant_ms; /* whatever it says */
	size_t v = voter_place(l, voter);

	if (v == l->voter_count || asked <= lease->vote[v].yes_ms)
		return;
	lease->refused |= 1u << v;
	lease->vote[v].refused_for = m->about;
	lease->vote[v].refused_until_ms = p->now + (m->wait_ms < most_ms ? m->wait_ms : most_ms);
	/* An earlier grant to this node is over, since it has granted the lease to another one. One
	 * that has just started may have forgotten a grant, which is good all the same. */
	if (m->about != LEASE_NONE && lease->vote[v].yes_ms != 0) {
		lease->vote[v].yes_ms = 0;
		settle(p, i);
	}
	if (lease->state != LEASE_ASKING || p->now < lease->urgent_until_ms)
		return;
	/* Voters heard a dead holder's last question at different moments: they are asked again as soon
	 * as its time is over for all of them. */
	const uint64_t over_ms = refused_until(l, lease) + 1;
	if (refusals(l, lease, p->now) > l->voter_count - majority(l))
		give_up(p, i);
	else if (over_ms < lease->stamp_ms + l->timers.retry_ms)
		lease->ask_due_ms = over_ms;
}

/* --- asking */

/* As long as it has been the heir, so twice as long each time: voters that are slow to answer are not
 * kept from it by questions. */
static uint64_t heirs_pause_ms(const struct lease_pass *p, const struct lease *lease)
{
	const uint64_t left_ms = lease->urgent_until_ms - p->now;
	const uint64_t pause_ms = URGENT_MS + lease_reserve_ms(p->l) - left_ms;

	return pause_ms < left_ms ? pause_ms : left_ms;
}

static void ask(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	struct lease_message m = {
		.kind = LEASE_ASK,
		.lease = (uint16_t)i,
		.about = LEASE_NONE,
		.stamp = to_stamp(l, p->now),
	};

	if (l->lapsing || l->pausing) {
		lease->ask_due_ms = LEASE_NEVER;
		return;
	}
	if (p->now <= lease->stamp_ms) { /* each question has a time of its own */
		lease->ask_due_ms = lease->stamp_ms + 1;
		return;
	}
	lease->stamp_ms = p->now;
	lease->repeats = 0;
	lease->ask_due_ms = p->now + l->timers.retry_ms;
	if (p->now < lease->urgent_until_ms)
		lease->ask_due_ms = p->now + heirs_pause_ms(p, lease);
	else if (lease->state == LEASE_ASKING)
		lease->ask_due_ms += lease_random(p, l->timers.retry_ms);
	for (size_t v = 0; v < l->voter_count; v++)
		if (l->voter[v] != l->self)
			lease_send(p, l->voter[v], &m);
	if (vote_here(l))
		vote_ask(p, i, l->self, l->boot_id, m.stamp);
}

/* The question was not answered by enough. */
static void ask_again(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	if (lease->state == LEASE_ASKING && p->now >= lease->urgent_until_ms &&
	    (refused_until(p->l, lease) > p->now || ++lease->unanswered >= QUESTIONS)) {
		give_up(p, i);
		return;
	}
	ask(p, i);
}

/* --- what others want of the holder */

static uint64_t fail_back_time(const struct leases *l, size_t i, uint64_t now)
{
	const struct lease *lease = &l->lease[i];
	uint64_t since_ms = prefer_since(l, i, now);

	if (lease->state != LEASE_HELD || !lease->rule.failback_ms || lease->stay || !since_ms)
		return LEASE_NEVER;
	return since_ms + lease->rule.failback_ms;
}

static void fail_back(struct lease_pass *p, size_t i)
{
	if (p->now >= fail_back_time(p->l, i, p->now))
		leave(p, i, p->l->lease[i].rule.prefer, false);
}

static void ask_to_move(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];
	struct lease_move *w = &lease->move;
	struct lease_message m = {.kind = LEASE_MOVE, .lease = (uint16_t)i, .about = w->to};

	/* Forgotten as soon as it is obeyed: the next order may bring the same holder back. */
	if (lease->holder != w->holder || p->now >= w->end_ms)
		w->end_ms = 0;
	if (!w->end_ms || p->now < w->due_ms)
		return;
	w->due_ms = p->now + p->l->timers.retry_ms;
	lease_send(p, w->holder, &m);
}

void hold_move(struct lease_pass *p, size_t i, uint16_t to)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];

	if (!lease_holds(lease)) {
		if (lease->holder < l->node_count && lease->holder != to)
			lease->move = (struct lease_move){
				.holder = lease->holder,
				.to = to,
				.due_ms = p->now,
				.end_ms = p->now + (uint64_t)MOVE_GRANTS * l->timers.grant_ms};
		return;
	}
	if (to == LEASE_NONE)
		to = best_heir(l, i, p->now);
	if (to == LEASE_NONE || to == l->self || !state_is_ready(l, i, to, p->now))
		return;
	if (lease->state == LEASE_LEAVING) {
		lease->heir = to;
		lease->by_operator = true;
	}
	leave(p, i, to, true);
}

void hold_heir(struct lease_pass *p, size_t i, bool by_operator)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];

	if (lease_holds(lease) || !lease_wanted(l, lease))
		return;
	lease->urgent_until_ms = p->now + lease_reserve_ms(l);
	lease->backoff_ms = lease->holder_until_ms = p->now;
	lease->by_operator = by_operator;
	if (lease->state == LEASE_ASKING)
		ask(p, i);
}

/* Something speaks against this node holding it: ask the voters now. */
void hold_check(struct lease_pass *p, size_t i)
{
	if (p->l->lease[i].stamp_ms < p->now)
		ask(p, i);
}

/* Something has come back: no patience that was learnt without it. */
void hold_soon(struct lease_pass *p, size_t i)
{
	struct lease *lease = &p->l->lease[i];

	lease->tries = 0;
	if (lease->state == LEASE_READY && lease->backoff_ms > p->now)
		lease->backoff_ms = p->now;
	if (lease->state == LEASE_ASKING)
		lease->ask_due_ms = p->now;
}

static void eligibility_changed(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	bool wanted = lease_wanted(l, lease);

	switch (lease->state) {
	case LEASE_UNABLE:
		if (wanted)
			lease->state = LEASE_READY;
		break;
	case LEASE_READY:
		if (!wanted)
			lease->state = LEASE_UNABLE;
		break;
	case LEASE_ASKING:
		if (!wanted) {
			give_up(p, i);
			lease->backoff_ms = p->now;
		}
		break;
	case LEASE_HELD:
		if (!wanted) {
			if (!l->draining)
				note_loss(p, lease);
			leave(p, i, LEASE_NONE, false);
		}
		break;
	case LEASE_LEAVING: /* well again, before it was gone */
		if (wanted && !lease->by_operator && lease->heir == LEASE_NONE) {
			hold(p, i);
			lease_changed(p, i, true);
		}
		break;
	default:
		break;
	}
}

void hold_eligible(struct lease_pass *p, size_t i, const struct lease_event *event)
{
	struct lease *lease = &p->l->lease[i];

	lease->in_use = event->in_use;
	lease->seen = event->seen;
	/* Whether this node could hold it depends on whether it does: who has lost it cannot while his
	 * services are still ending. Said of what was before, and followed here, that changes what is, and
	 * so on, without an end. The word about what is now is on its way. */
	if (lease->told && lease->seen != lease->serial)
		return;
	if (event->eligible && !lease->eligible) {
		lease->eligible_ms = p->now;
		if (lease->calm_ms)
			calm_down(p, lease);
	}
	lease->eligible = event->eligible;
	eligibility_changed(p, i);
}

void hold_drain(struct lease_pass *p, bool drain)
{
	struct leases *l = p->l;

	l->draining = drain;
	for (size_t i = 0; i < l->count; i++)
		eligibility_changed(p, i);
}

/* The last question and the last word are of the same moment: who counts from the word does not ask
 * the voters in vain. Neither goes out if the leases are running out already. */
static void renew_for_the_last_time(struct lease_pass *p)
{
	for (size_t i = 0; i < p->l->count; i++) {
		struct lease *lease = &p->l->lease[i];
		if (!lease_holds(lease))
			continue;
		hold_check(p, i);
		lease->tell_all_ms = p->now;
		state_announce(p, i);
	}
}

void hold_lapse(struct lease_pass *p, bool lapse)
{
	struct leases *l = p->l;

	if (l->lapsing == lapse)
		return;
	if (lapse)
		renew_for_the_last_time(p);
	l->lapsing = lapse;
	for (size_t i = 0; i < l->count; i++) {
		if (lease_holds(&l->lease[i]))
			l->lease[i].ask_due_ms = p->now;
		eligibility_changed(p, i);
	}
}

void hold_pause(struct lease_pass *p, bool pause)
{
	struct leases *l = p->l;

	if (l->pausing == pause)
		return;
	if (pause)
		renew_for_the_last_time(p);
	l->pausing = pause;
	for (size_t i = 0; i < l->count; i++)
		if (l->lease[i].state >= LEASE_ASKING)
			l->lease[i].ask_due_ms = p->now;
}

/* --- time */

static void let_go(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	uint16_t heir = lease->heir;
	bool by_operator = lease->by_operator;

	if (heir == LEASE_NONE || !state_is_ready(l, i, heir, p->now))
		heir = best_heir(l, i, p->now);
	rest(p, i);
	release(p, i, heir, by_operator);
	lease->until_ms = p->now;
	lease->repeats = RELEASE_REPEAT;
	lease->repeat_due_ms = p->now + l->timers.retry_ms / 2;
	lease->holder = LEASE_NONE;
	lease->holder_until_ms = p->now + lease_reserve_ms(l);
}

void hold_advance(struct lease_pass *p, size_t i)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];

	fail_back(p, i);
	if (lease->state == LEASE_LEAVING && may_release(p, lease))
		let_go(p, i);
	if (lease->state == LEASE_READY && p->now >= ask_time(l, i, p->now) &&
	    p->now > lease->stamp_ms) {
		lease->state = LEASE_ASKING;
		lease->unanswered = 0;
		ask(p, i);
	} else if (lease->state >= LEASE_ASKING && p->now >= lease->ask_due_ms) {
		ask_again(p, i);
	}
	ask_to_move(p, i);
	if (lease->repeats && p->now >= lease->repeat_due_ms) {
		lease->repeats--;
		lease->repeat_due_ms = p->now + l->timers.retry_ms / 2;
		send_release(p, i, &lease->release);
	}
}

uint64_t hold_next_ms(const struct leases *l, size_t i, uint64_t now)
{
	const struct lease *lease = &l->lease[i];
	uint64_t next = LEASE_NEVER, back = fail_back_time(l, i, now);

	if (lease->state == LEASE_READY)
		next = ask_time(l, i, now);
	if (lease->state >= LEASE_ASKING)
		next = lease->ask_due_ms;
	if (lease_holds(lease) && lease->until_ms < next)
		next = lease->until_ms;
	if (lease->state == LEASE_LEAVING && l->quiet_until_ms > now && l->quiet_until_ms < next)
		next = l->quiet_until_ms;
	if (lease->repeats && lease->repeat_due_ms < next)
		next = lease->repeat_due_ms;
	if (lease->move.end_ms && lease->move.due_ms < next)
		next = lease->move.due_ms;
	if (back < next)
		next = back;
	return next > now ? next : now + 1;
}
