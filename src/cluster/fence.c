/* A data node of the pair: certificates, campaigns, what the link is told. */
#include "src/cluster/fence.h"

#include <string.h>

#include "src/cluster/fence_step.h"

/* Kept free for what is no message. */
#define ROOM_FOR_DEEDS 8
/* After so many shows of the same state the peer and the voters are told less often. */
#define SHOWS_QUICK   20
#define SHOWS_SLOWER  10
#define STATES_A_STEP 8

/* --- actions */

struct fence_action *fence_act(struct fence_stepping *s, enum fence_action_type type)
{
	struct fence_actions *actions = s->actions;
	size_t room = type == FENCE_SEND ? FENCE_ACTIONS_MAX - ROOM_FOR_DEEDS : FENCE_ACTIONS_MAX;
	if (actions->count >= room)
		return NULL;
	struct fence_action *action = &actions->action[actions->count++];
	memset(action, 0, sizeof(*action));
	action->type = type;
	return action;
}

struct fence_message *fence_send(struct fence_stepping *s, uint16_t to, enum fence_kind kind,
				 const struct fence_certificate *about)
{
	if (to == FENCE_NONE || to == s->f->self)
		return NULL;
	struct fence_action *action = fence_act(s, FENCE_SEND);
	if (!action)
		return NULL;
	struct fence_message *message = &action->message;
	action->to = to;
	message->kind = (uint8_t)kind;
	message->voters = s->f->voters_hash;
	message->certificate = *about;
	if (kind != FENCE_PROPOSE && kind != FENCE_SIGN && kind != FENCE_ASK)
		memset(message->certificate.voter_boot, 0, sizeof(message->certificate.voter_boot));
	return message;
}

uint16_t fence_peer_of(const struct fence *f)
{
	return f->data[!f->side];
}

static void tell(struct fence_stepping *s, uint16_t to, enum fence_kind kind,
		 const struct fence_certificate *about, uint8_t flags)
{
	struct fence_message *message = fence_send(s, to, kind, about);
	if (!message)
		return;
	message->side = s->f->side;
	message->flags = flags;
}

void fence_send_all(struct fence_stepping *s, enum fence_kind kind,
		    const struct fence_certificate *about, uint8_t flags)
{
	const struct fence *f = s->f;
	tell(s, fence_peer_of(f), kind, about, flags);
	for (size_t i = 0; i < f->voter_count; i++) {
		if (f->voter[i] != fence_peer_of(f))
			tell(s, f->voter[i], kind, about, flags);
	}
}

void fence_set_state(struct fence_stepping *s, enum fence_state state)
{
	struct fence *f = s->f;
	f->kept.state = (uint8_t)state;
	f->shows = 0;
	f->show_due_ms = s->now;
	struct fence_action *action = fence_act(s, FENCE_STATE);
	if (action)
		action->state = (uint8_t)state;
}

static void repeat_order(struct fence_stepping *s)
{
	const struct fence_kept *k = &s->f->kept;
	s->f->order_due_ms = s->now + s->f->timers.show_ms;
	struct fence_action *action = fence_act(s, k->command);
	if (!action)
		return;
	action->order = k->order;
	action->how = (uint8_t)k->how;
	action->term = k->term;
}

static void order_link(struct fence_stepping *s, enum fence_action_type command, uint32_t how)
{
	struct fence_kept *k = &s->f->kept;
	k->command = (uint8_t)command;
	k->how = how;
	if (how & FENCE_FOLLOWS)
		k->term = fence_last_term(s->f);
	k->order++;
	repeat_order(s);
}

/* A node whose disk gave errors does this, too, unless it is in a pair: DRBD would take the other
 * one's for current, whatever that has missed. */
static void cut_link(struct fence_stepping *s)
{
	if (s->f->kept.command != FENCE_CUT)
		order_link(s, FENCE_CUT, 0);
}

static void resume(struct fence_stepping *s)
{
	struct fence *f = s->f;
	struct fence_action *action = fence_act(s, FENCE_RESUME);
	if (!action)
		return;
	action->boot_id = f->kept.lost_boot;
	action->serial = f->facts.serial;
}

/* --- what is so */

bool fence_link_obeyed(const struct fence *f)
{
	return f->facts.known && f->facts.order == f->kept.order;
}

/* It has shown that it holds nothing of what this node's certificate is about, and never will. A
 * show of the same life may be from before it got the certificate. */
static bool peer_is_free(const struct fence *f)
{
	if (f->peer_state != FENCE_BOOT)
		return false;
	/* Too late: the DLM was told that it is over. It resets as soon as it hears of that. */
	if (f->kept.state == FENCE_SOLO && f->peer_boot == f->kept.lost_boot)
		return false;
	if (f->kept.certificate.epoch == 0 || fence_peer_over(f))
		return true;
	return (f->peer_flags & FENCE_SHOWS_FREE) && f->peer_epoch >= fence_own_epoch(f);
}

/* Rule 7, the last part: it did not win, and its disk would know if it had. */
static bool peer_admits(const struct fence *f)
{
	return peer_is_free(f) && (f->peer_flags & FENCE_SHOWS_CONSISTENT) &&
	       !(f->peer_flags & FENCE_SHOWS_OUTDATED);
}

static size_t majority(const struct fence *f)
{
	return f->voter_count / 2 + 1;
}

static bool out_of_reach(const struct fence *f)
{
	return f->voter_count - fence_count_bits(f->denials) < majority(f);
}

/* --- a campaign */

/* Rule 10. */
static void give_up(struct fence_stepping *s)
{
	struct fence *f = s->f;
	fence_yield(s);
	f->kept.promised = fence_own_epoch(f);
	memset(&f->kept.certificate, 0, sizeof(f->kept.certificate));
	memset(&f->kept.proposed, 0, sizeof(f->kept.proposed));
	fence_set_state(s, FENCE_BOOT);
}

static void lose(struct fence_stepping *s)
{
	if (fence_has_yielded(&s->f->kept) && s->now < s->f->lets_go_until_ms) {
		s->f->defeated = true;
		return;
	}
	fence_set_state(s, FENCE_LOST);
	fence_act(s, FENCE_RESET);
}

static void win(struct fence_stepping *s)
{
	s->f->wait_until_ms = 0;
	s->f->act_until_ms = s->now + s->f->timers.act_ms;
	fence_set_state(s, FENCE_CUTTING);
	cut_link(s);
}

static void begin_campaign(struct fence_stepping *s)
{
	struct fence *f = s->f;
	f->votes = f->denials = 0;
	f->defeated = false;
	f->asked = f->confirmed = false;
	f->kept.forced = 0;
	fence_take_turn(s, 0);
	if (!fence_has_signed(f)) /* its time is over: the next proposal has another number */
		memset(&f->kept.proposed, 0, sizeof(f->kept.proposed));
	fence_set_state(s, FENCE_CAMPAIGN);
	if (f->facts.connected)
		cut_link(s);
}

static void ask(struct fence_stepping *s)
{
	struct fence *f = s->f;
	const struct fence_certificate *c = fence_campaign_certificate(f);
	uint32_t base = f->kept.certificate.epoch;
	if (s->now < fence_ask_ms(f))
		return;
	for (size_t i = 0; i < f->voter_count; i++) {
		if (c->voter_boot[i] == 0 || (f->votes & 1u << i))
			continue;
		if (f->voter[i] == f->self) {
			if (fence_grant(s, c, base, f->side) == 0)
				f->votes |= 1u << i;
			continue;
		}
		struct fence_message *message = fence_send(s, f->voter[i], FENCE_ASK, c);
		if (message)
			message->base = base;
	}
	f->asked = true;
	f->ask_due_ms = s->now + f->timers.ask_ms;
}

/* An answer that belongs to the present campaign. */
static bool is_answer(const struct fence *f, const struct fence_message *message)
{
	const struct fence_certificate *c = fence_campaign_certificate(f);
	return f->kept.state == FENCE_CAMPAIGN && message->certificate.epoch == c->epoch &&
	       fence_same_lives(&message->certificate, c);
}

static void on_vote(struct fence_stepping *s, size_t place, uint64_t boot,
		    const struct fence_message *message)
{
	struct fence *f = s->f;
	if (place == FENCE_VOTERS_MAX || !is_answer(f, message) || f->kept.yielded || !f->asked ||
	    fence_campaign_certificate(f)->voter_boot[place] != boot)
		return;
	/* Asked for before the disk hung. Where the link is cut already it would win at once. */
	if (f->facts.silent)
		return;
	f->votes |= 1u << place;
	f->denials &= ~(1u << place);
}

static void on_deny(struct fence_stepping *s, size_t place, const struct fence_message *message)
{
	struct fence *f = s->f;
	if (place == FENCE_VOTERS_MAX || !is_answer(f, message) || message->side == f->side)
		return;
	if (message->reason == FENCE_DENY_WON) {
		/* Then its own vote is its own, too, whether or not it can be heard. */
		size_t winner = fence_place(f, fence_peer_of(f));
		f->defeated = true;
		if (winner < FENCE_VOTERS_MAX)
			f->denials |= 1u << winner;
	}
	if (message->reason == FENCE_DENY_WON || message->reason == FENCE_DENY_GIVEN ||
	    message->reason == FENCE_DENY_NOT_YIELDED)
		f->denials |= 1u << place;
}

/* --- what follows, state by state; each returns when nothing more does */

/* The same life that gave up or left in order: its kernel left the DLM by itself. */
static bool peer_left(const struct fence *f)
{
	return !fence_peer_over(f) && (f->facts.peer_outdated || peer_is_free(f));
}

/* Rule 12: the other life may still answer from its memory. */
static bool peer_may_read(const struct fence *f)
{
	return f->timers.wait_ms != 0 && !f->confirmed && f->kept.certificate.epoch != 0 &&
	       !fence_peer_over(f) && !peer_left(f);
}

static void go_solo(struct fence_stepping *s)
{
	struct fence *f = s->f;
	struct fence_kept *k = &f->kept;
	bool voted = k->certificate.epoch != 0;
	if (fence_has_signed(f))
		k->certificate = k->proposed;
	memset(&k->proposed, 0, sizeof(k->proposed));
	k->lost_boot = voted ? k->certificate.boot[!f->side] : 0;
	if (voted && peer_left(f))
		k->lost_boot = 0;
	if (k->lost_boot != 0)
		fence_note_winner(s, f->side, &k->certificate);
	f->connect_boot = 0;
	fence_set_state(s, FENCE_SOLO);
	resume(s);
}

static void go_alone(struct fence_stepping *s)
{
	if (fence_link_obeyed(s->f) && s->f->facts.cut && !s->f->facts.connected &&
	    !peer_may_read(s->f))
		go_solo(s);
	else
		win(s);
}

/* A link that was refused is tried again for each new life of the peer, and when one of the two
 * gives up what it has. */
static void let_connect(struct fence_stepping *s)
{
	struct fence *f = s->f;
	struct fence_kept *k = &f->kept;
	const bool follows =
		k->state == FENCE_BOOT && (f->peer_state == FENCE_SOLO ||
					   fence_is_unaware(f, s->now) || fence_is_being_noted(f));
	const uint32_t how = f->discards ? FENCE_DISCARDS | FENCE_FOLLOWS
			     : follows	 ? FENCE_FOLLOWS
					 : 0;
	const bool again = fence_stands_alone(f) &&
			   (f->connect_boot != f->peer_boot || f->peer_flags & FENCE_SHOWS_DISCARD);
	if (k->command == FENCE_CONNECT && (k->how == how || f->facts.connected) && !again)
		return;
	f->connect_boot = f->peer_boot;
	f->peer_flags &= (uint8_t)~FENCE_SHOWS_DISCARD; /* once for each time that it is said */
	order_link(s, FENCE_CONNECT, how);
}

static void follow_boot(struct fence_stepping *s)
{
	struct fence *f = s->f;
	const bool solo = f->peer_state == FENCE_SOLO;
	if (!f->facts.known)
		return;
	if (!f->facts.connected)
		memset(&f->kept.proposed, 0, sizeof(f->kept.proposed));
	else
		f->discards = false;
	if (f->away)
		return;
	if (f->facts.diskless) {
		cut_link(s);
		return;
	}
	if (fence_claims(f) && !fence_is_overruled(f)) {
		if (!solo && f->peer_state != FENCE_CUTTING && fence_has_asked(f, s->now))
			go_alone(s);
		/* A peer that is SOLO in an earlier term resets as soon as it hears of this one. */
		if (solo ? f->peer_term < f->kept.term : f->quorum)
			return;
	}
	if (f->peer_boot != 0 && (solo || peer_is_free(f)))
		let_connect(s);
	else if (fence_is_unaware(f, s->now))
		order_link(s, FENCE_CUT, FENCE_FOLLOWS);
}

/* The gossip's word against a link that is up: at that time. */
static bool is_gone(const struct fence *f, uint64_t now)
{
	return f->kept.state == FENCE_PAIRED && f->facts.known && f->peer_dead && f->quorum &&
	       now >= f->doubt_until_ms;
}

static void follow_paired(struct fence_stepping *s)
{
	struct fence *f = s->f;
	if (!f->facts.known)
		return;
	if (!f->facts.connected && f->facts.peer_outdated && f->facts.up_to_date)
		go_alone(s);
	else if (!f->facts.connected || fence_peer_over(f) || is_gone(f, s->now) ||
		 fence_peer_gives_way(f) || (f->facts.linked && f->quorum && fence_gives_way(f)))
		begin_campaign(s);
	else if (peer_is_free(f))
		f->renew = true;
	else if (f->away && (f->facts.linked || f->facts.diskless) && !f->facts.writers &&
		 f->kept.command != FENCE_CUT)
		order_link(s, FENCE_CUT, FENCE_CONSENTS);
}

static void follow_campaign(struct fence_stepping *s)
{
	struct fence *f = s->f;
	bool over = fence_peer_over(f);
	if (!f->facts.known)
		return;
	if (f->facts.connected && f->kept.command != FENCE_CUT && fence_link_obeyed(f) && !over) {
		f->renew = true;
		f->propose_due_ms = s->now;
		fence_set_state(s, FENCE_PAIRED);
		return;
	}
	if (f->defeated && (f->kept.yielded || out_of_reach(f))) {
		lose(s);
		return;
	}
	if (!f->facts.up_to_date) {
		if (!f->facts.connected && !f->facts.writers)
			give_up(s);
		else if (over && f->peer_state == FENCE_BOOT)
			lose(s); /* nothing else helps: writers wait for data that only it has */
		else
			fence_yield(s);
		return;
	}
	if (fence_gives_way(f)) {
		if (!f->kept.yielded)
			f->lets_go_until_ms = s->now + f->timers.courtesy_ms;
		fence_yield(s);
		return;
	}
	if (peer_admits(f) || f->facts.peer_outdated || fence_inherits(f) ||
	    fence_count_bits(f->votes) >= majority(f)) {
		go_alone(s);
		return;
	}
	/* Split votes. Of a majority the other one makes use, or gives it back. */
	if (f->side == 1 && out_of_reach(f) && fence_count_bits(f->denials) < majority(f))
		fence_yield(s);
	/* A cut by the gossip's early word, which was wrong: the link gets a moment to come back.
	 */
	if (f->peer_alive && !over && f->kept.command == FENCE_CUT && !f->facts.silent &&
	    !fence_peer_gives_way(f)) {
		order_link(s, FENCE_CONNECT, 0);
		f->asked = false;
		f->votes = 0;
		f->ask_due_ms = s->now + f->timers.courtesy_ms + fence_courtesy_ms(s);
	}
}

static void begin_wait(struct fence_stepping *s)
{
	struct fence *f = s->f;
	f->wait_until_ms = s->now + f->timers.wait_ms;
	f->show_due_ms = s->now;
	fence_note_winner(s, f->side, fence_campaign_certificate(f));
}

static void follow_cutting(struct fence_stepping *s)
{
	struct fence *f = s->f;
	if (!f->facts.known)
		return;
	if (f->kept.certificate.epoch != 0 && !f->facts.up_to_date && f->wait_until_ms == 0 &&
	    !f->confirmed)
		begin_campaign(s); /* which yields */
	else if (fence_cannot_act(f, s->now)) {
		fence_set_state(s, FENCE_CAMPAIGN);
		fence_yield(s);
	} else if (!fence_link_obeyed(f) || !f->facts.cut || f->facts.connected)
		cut_link(s);
	else if (!peer_may_read(f) || (fence_waits(f) && s->now >= f->wait_until_ms))
		go_solo(s);
	else if (!fence_waits(f))
		begin_wait(s);
}

static void follow_solo(struct fence_stepping *s)
{
	struct fence *f = s->f;
	if (f->facts.diskless) {
		cut_link(s);
		return;
	}
	if (f->facts.known && !f->facts.connected)
		memset(&f->kept.proposed, 0, sizeof(f->kept.proposed));
	if (f->peer_boot != 0 && peer_is_free(f))
		let_connect(s);
}

static void follow(struct fence_stepping *s)
{
	struct fence *f = s->f;
	for (unsigned i = 0; i < STATES_A_STEP; i++) {
		uint8_t state = f->kept.state;
		ask(s);
		switch (state) {
		case FENCE_BOOT:
			follow_boot(s);
			break;
		case FENCE_PAIRED:
			follow_paired(s);
			break;
		case FENCE_CAMPAIGN:
			follow_campaign(s);
			break;
		case FENCE_CUTTING:
			follow_cutting(s);
			break;
		case FENCE_SOLO:
			follow_solo(s);
			break;
		default:
			break;
		}
		if (f->kept.state == state)
			break;
	}
	fence_propose(s);
}

/* --- showing */

static bool is_open(const struct fence *f)
{
	const struct fence_kept *k = &f->kept;
	if (f->side > 1)
		return false;
	return k->state != FENCE_PAIRED || f->renew || k->proposed.epoch != 0 || f->facts.silent ||
	       f->showed_silent || !fence_has_heard_all(f) ||
	       (fence_is_unequal(f) && f->peer_boot != 0);
}

static uint8_t show_flags(const struct fence *f)
{
	const struct fence_kept *k = &f->kept;
	unsigned flags = 0;
	if (k->state == FENCE_BOOT && k->proposed.epoch == 0)
		flags |= FENCE_SHOWS_FREE;
	if (f->facts.consistent)
		flags |= FENCE_SHOWS_CONSISTENT;
	if (f->facts.peer_outdated)
		flags |= FENCE_SHOWS_OUTDATED;
	if (f->renew || fence_is_unequal(f)) /* a peer that is quiet must show its own, too */
		flags |= FENCE_SHOWS_RENEW;
	if (f->discards)
		flags |= FENCE_SHOWS_DISCARD;
	if (fence_stands_alone(f))
		flags |= FENCE_SHOWS_REFUSED;
	if (f->facts.silent)
		flags |= FENCE_SHOWS_SILENT;
	if (fence_gives_way(f))
		flags |= FENCE_SHOWS_WAY;
	return (uint8_t)flags;
}

static void show(struct fence_stepping *s)
{
	struct fence *f = s->f;
	struct fence_kept *k = &f->kept;
	if (!is_open(f) || s->now < f->show_due_ms)
		return;
	/* In BOOT nothing is said before the disk has been looked at. */
	if (f->facts.known || k->state != FENCE_BOOT) {
		struct fence_message *message =
			fence_send(s, fence_peer_of(f), FENCE_SHOW, &k->certificate);
		if (message) {
			message->state = k->state;
			message->flags = show_flags(f);
			message->base = f->timers.watchdog_ms;
			message->term = fence_is_being_noted(f) ? f->facts.term : k->term;
			message->certificate.epoch = fence_own_epoch(f);
		}
	}
	if (fence_has_signed(f))
		fence_sign(s);
	if (k->state == FENCE_CAMPAIGN && k->yielded)
		fence_send_yield(s);
	if (k->state == FENCE_SOLO && k->lost_boot != 0 && !peer_is_free(f))
		fence_send_all(s, FENCE_WON, &k->certificate, 0);
	if (fence_waits(f))
		fence_send_all(s, FENCE_WON, fence_campaign_certificate(f), 0);
	if (k->state == FENCE_SOLO)
		fence_announce_term(s);
	if (k->state == FENCE_BOOT ? fence_claims(f)
				   : k->state == FENCE_PAIRED && !fence_has_heard_all(f))
		fence_ask_term(s);
	if (k->state == FENCE_LOST)
		fence_act(s, FENCE_RESET);
	/* Not done yet, or lost on the way. */
	if (f->facts.known && !fence_link_obeyed(f) && k->order != 0 && s->now >= f->order_due_ms)
		repeat_order(s);
	f->showed_silent = f->facts.silent;
	f->show_due_ms = s->now + f->timers.show_ms;
	if (f->shows++ >= SHOWS_QUICK && k->state != FENCE_CAMPAIGN && fence_link_obeyed(f))
		f->show_due_ms += (uint64_t)(SHOWS_SLOWER - 1) * f->timers.show_ms;
}

/* By consent, of which the facts may be on their way. */
static bool has_left(const struct fence *f)
{
	return f->away && !f->facts.writers && f->kept.command == FENCE_CUT &&
	       f->kept.how & FENCE_CONSENTS;
}

static void on_show(struct fence_stepping *s, const struct fence_message *message)
{
	struct fence *f = s->f;
	const struct fence_kept *k = &f->kept;
	uint32_t epoch = message->certificate.epoch;
	if (message->state != f->peer_state) {
		f->shows = 0;
		f->show_due_ms = s->now;
	}
	f->peer_state = message->state;
	f->peer_flags = message->flags;
	f->peer_epoch = epoch;
	f->peer_watchdog_ms = message->base;
	f->peer_term = message->term;
	if (k->state == FENCE_PAIRED && (message->flags & FENCE_SHOWS_RENEW))
		f->renew = true;
	bool holds = k->state == FENCE_PAIRED || k->state == FENCE_CAMPAIGN;
	if (holds && message->state == FENCE_SOLO &&
	    (fence_peer_over(f) || epoch >= k->certificate.epoch)) {
		if (has_left(f))
			give_up(s);
		else
			lose(s);
	}
	const bool claims = message->state == FENCE_SOLO ||
			    (message->state == FENCE_BOOT && message->flags & FENCE_SHOWS_OUTDATED);
	if (k->state == FENCE_SOLO && claims && message->term > k->term)
		lose(s);
}

static void on_won(struct fence_stepping *s, uint8_t side, const struct fence_message *message)
{
	struct fence *f = s->f;
	const struct fence_kept *k = &f->kept;
	const struct fence_certificate *c = &message->certificate;
	if (c->epoch == 0) {
		fence_note_term(s, message);
		return;
	}
	fence_note_winner(s, side, c);
	if (f->side > 1 || side == f->side)
		return;
	/* Nothing of it is in use: it resets when it is to come back. */
	if (has_left(f)) {
		if (k->state != FENCE_BOOT)
			give_up(s);
		return;
	}
	/* In BOOT it holds nothing, but as far as the winner's DLM knows this life is over. */
	if (k->state == FENCE_BOOT && c->boot[f->side] == f->boot_id)
		lose(s);
	if ((k->state == FENCE_PAIRED || k->state == FENCE_CAMPAIGN) &&
	    fence_same_lives(c, &k->certificate) && c->epoch >= k->certificate.epoch)
		lose(s);
}

/* --- events */

/* Which of the two sent it, speaking of its own present life; 2: neither. */
static uint8_t sender_side(const struct fence *f, const struct fence_event *event)
{
	const struct fence_certificate *c = &event->message->certificate;
	for (uint8_t side = 0; side < 2; side++) {
		if (event->from == f->data[side] && c->boot[side] == event->boot_id)
			return side;
	}
	return 2;
}

static void meet(struct fence_stepping *s, uint16_t member, uint64_t boot_id)
{
	struct fence *f = s->f;
	size_t place = fence_place(f, member);
	if (boot_id == 0)
		return;
	if (place < FENCE_VOTERS_MAX)
		f->voter_boot[place] = boot_id;
	for (unsigned side = 0; side < 2; side++) {
		if (member == f->data[side])
			f->data_boot[side] = boot_id;
	}
	if (f->side > 1 || member != fence_peer_of(f) || f->peer_boot == boot_id)
		return;
	f->peer_boot = boot_id;
	f->peer_state = f->peer_flags = 0;
	f->peer_epoch = f->peer_watchdog_ms = 0;
	f->peer_dead = false;
	f->shows = 0;
	f->show_due_ms = s->now;
}

static void on_received(struct fence_stepping *s, const struct fence_event *event)
{
	struct fence *f = s->f;
	const struct fence_message *message = event->message;
	if (!message || message->voters != f->voters_hash || event->from == f->self)
		return;
	meet(s, event->from, event->boot_id);
	uint8_t side = sender_side(f, event);
	size_t place = fence_place(f, event->from);
	bool peer = f->side < 2 && event->from == fence_peer_of(f);
	switch (message->kind) {
	case FENCE_ASK:
		if (side < 2)
			fence_on_ask(s, side, message);
		break;
	case FENCE_YIELD:
		if (side < 2)
			fence_on_yield(s, side, message);
		if (peer)
			fence_on_peer_yield(s, message);
		break;
	case FENCE_WON:
		if (side < 2)
			on_won(s, side, message);
		break;
	case FENCE_VOTE:
		if (f->side < 2)
			on_vote(s, place, event->boot_id, message);
		break;
	case FENCE_DENY:
		if (f->side < 2 && message->certificate.epoch == 0)
			fence_on_term(s, place, message);
		else if (f->side < 2)
			on_deny(s, place, message);
		break;
	case FENCE_SHOW:
		if (peer)
			on_show(s, message);
		break;
	case FENCE_PROPOSE:
		if (peer)
			fence_on_propose(s, &message->certificate);
		break;
	case FENCE_SIGN:
		if (peer)
			fence_on_sign(s, &message->certificate);
		break;
	case FENCE_COMMIT:
		if (peer)
			fence_on_commit(s, &message->certificate);
		break;
	default:
		break;
	}
}

static void on_member(struct fence_stepping *s, const struct fence_event *event)
{
	struct fence *f = s->f;
	size_t place = fence_place(f, event->from);
	f->quorum = event->quorum;
	if (event->from == f->self)
		return;
	if (place < FENCE_VOTERS_MAX)
		f->voters_alive = event->alive ? f->voters_alive | 1u << place
					       : f->voters_alive & ~(1u << place);
	meet(s, event->from, event->boot_id);
	if (f->side > 1 || event->from != fence_peer_of(f))
		return;
	if (!event->alive && f->peer_alive)
		f->doubt_until_ms = s->now + f->timers.doubt_ms;
	/* Rule 13: who has just come gets as long to show itself. */
	if (event->alive && !f->peer_alive && f->claims_since_ms != 0)
		f->claims_since_ms = s->now;
	f->peer_dead = !event->alive && (f->peer_dead || f->peer_alive);
	f->peer_alive = event->alive;
	if (f->peer_dead && f->kept.state == FENCE_CAMPAIGN)
		f->ask_due_ms = s->now;
}

static void on_facts(struct fence_stepping *s, const struct fence_event *event)
{
	struct fence *f = s->f;
	if (f->side > 1)
		return;
	const bool claimed = fence_claims(f), silent = f->facts.silent;
	const uint32_t unreached = f->facts.unreached;
	f->facts = event->facts;
	fence_on_reach(s, unreached);
	/* An order on its way may still note it as behind. */
	if (f->facts.up_to_date && fence_link_obeyed(f))
		f->kept.forced = 0;
	if (f->facts.silent != silent) {
		f->patient_until_ms = silent ? 0 : s->now + f->timers.patience_ms;
		f->impatient = false;
		f->show_due_ms = s->now;
		if (silent && f->peer_alive)
			f->ask_due_ms = s->now + 2u * f->timers.act_ms;
	}
	if (f->facts.term > f->kept.term)
		f->kept.term = f->facts.term;
	if (f->kept.state == FENCE_SOLO && f->facts.known && !f->facts.connected)
		resume(s);
	if (fence_claims(f) == claimed)
		return;
	f->show_due_ms = s->now;
	if (f->claims_since_ms == 0)
		f->claims_since_ms = s->now;
}

static void on_confirm(struct fence_stepping *s, uint32_t word)
{
	struct fence *f = s->f;
	if (!fence_accepts_confirm(f))
		return;
	f->confirmed = true;
	if (f->kept.state == FENCE_CUTTING)
		return;
	f->kept.forced = f->facts.outdated || fence_is_being_noted(f);
	fence_begin_term(s, word);
	f->kept.command = 0; /* the disk has to be told, whatever the link was told before */
	win(s);
}

static void on_discard(struct fence_stepping *s)
{
	if (fence_accepts_discard(s->f))
		s->f->discards = true;
	s->f->show_due_ms = s->now;
}

/* --- */

static void keep_first(struct fence_actions *actions)
{
	struct fence_action *first = &actions->action[0];
	if (actions->count == FENCE_ACTIONS_MAX)
		actions->count--;
	memmove(first + 1, first, actions->count * sizeof(*first));
	memset(first, 0, sizeof(*first));
	first->type = FENCE_KEEP;
	actions->count++;
}

void fence_step(struct fence *fence, const struct fence_event *event, uint64_t now_ms,
		struct fence_actions *actions)
{
	struct fence_stepping step = {
		.f = fence, .actions = actions, .now = now_ms, .lossy = event->lossy};
	struct fence_kept before;
	memcpy(&before, &fence->kept, sizeof(before));
	actions->count = 0;
	switch (event->type) {
	case FENCE_FACTS:
		on_facts(&step, event);
		break;
	case FENCE_RECEIVED:
		on_received(&step, event);
		break;
	case FENCE_MEMBER:
		on_member(&step, event);
		break;
	case FENCE_CONFIRM:
		on_confirm(&step, event->word);
		break;
	case FENCE_DISCARD:
		on_discard(&step);
		break;
	case FENCE_AWAY:
		fence->away = event->alive;
		break;
	case FENCE_TIME:
	case FENCE_KEPT:
		break;
	}
	if (fence->side < 2) {
		fence_be_patient(&step);
		follow(&step);
		show(&step);
	}
	if (memcmp(&before, &fence->kept, sizeof(before)) != 0)
		keep_first(actions);
}

uint64_t fence_next_ms(const struct fence *fence)
{
	uint64_t next = UINT64_MAX;
	if (fence->side > 1)
		return next;
	if (is_open(fence))
		next = fence->show_due_ms;
	if (fence_ask_ms(fence) < next)
		next = fence_ask_ms(fence);
	if (fence->patient_until_ms != 0 && fence->patient_until_ms < next)
		next = fence->patient_until_ms;
	if (fence_has_yielded(&fence->kept) && fence->defeated && fence->lets_go_until_ms < next)
		next = fence->lets_go_until_ms;
	if (fence_waits(fence) && fence->wait_until_ms < next)
		next = fence->wait_until_ms;
	if (is_gone(fence, UINT64_MAX) && fence->doubt_until_ms < next)
		next = fence->doubt_until_ms;
	if (fence_may_propose(fence) && fence->propose_due_ms < next)
		next = fence->propose_due_ms;
	return next;
}
