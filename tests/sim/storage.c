/* The world of storage.h. */
#include "tests/sim/storage.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_US	 (20 * STORAGE_US)
#define BEAT_US	 (200 * STORAGE_US)
#define DEAD_US	 (750 * STORAGE_US)
#define NO_TIMER UINT64_MAX

/* --- chance and time */

static uint64_t draw(struct storage_world *w)
{
	w->random ^= w->random << 13;
	w->random ^= w->random >> 7;
	w->random ^= w->random << 17;
	return w->random * 2685821657736338717u;
}

uint64_t storage_below(struct storage_world *w, uint64_t limit)
{
	return (draw(w) >> 20) % limit;
}

uint64_t storage_between(struct storage_world *w, uint64_t low_us, uint64_t high_us)
{
	return low_us + storage_below(w, high_us - low_us + 1);
}

uint64_t storage_local_ms(const struct storage_world *w, const struct storage_node *n)
{
	return (uint64_t)((double)w->now * (1e6 + (double)n->rate_ppm) / 1e6) / STORAGE_US;
}

uint64_t storage_when_us(const struct storage_world *w, const struct storage_node *n, uint64_t ms)
{
	uint64_t clock = storage_local_ms(w, n);
	return w->now + (ms > clock ? (ms - clock) * STORAGE_US : 0) + STORAGE_US;
}

void storage_fail(struct storage_world *w, const char *format, ...)
{
	va_list arguments;
	if (w->failure[0] != '\0')
		return;
	int n = snprintf(w->failure, sizeof(w->failure), "%.3f s: ", (double)w->now / 1e6);
	va_start(arguments, format);
	vsnprintf(w->failure + n, sizeof(w->failure) - (size_t)n, format, arguments);
	va_end(arguments);
}

__attribute__((format(printf, 2, 3))) void storage_trace(struct storage_world *w,
							 const char *format, ...)
{
	va_list arguments;
	if (!w->plan.trace)
		return;
	printf("%10.4f  ", (double)w->now / 1e6);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

/* --- the heap of events */

static bool before(const struct storage_event *a, const struct storage_event *b)
{
	return a->time_us != b->time_us ? a->time_us < b->time_us : a->order < b->order;
}

void storage_post(struct storage_world *w, struct storage_event event, uint64_t at_us)
{
	if (w->heap_count == w->heap_room) {
		w->heap_room = w->heap_room ? 2 * w->heap_room : 256;
		w->heap = realloc(w->heap, w->heap_room * sizeof(*w->heap));
		if (!w->heap)
			abort();
	}
	event.time_us = at_us;
	event.order = w->order++;
	size_t i = w->heap_count++;
	for (; i > 0 && before(&event, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
		w->heap[i] = w->heap[(i - 1) / 2];
	w->heap[i] = event;
}

static struct storage_event take(struct storage_world *w)
{
	struct storage_event first = w->heap[0], last = w->heap[--w->heap_count];
	size_t i = 0;
	for (;;) {
		size_t child = 2 * i + 1;
		if (child >= w->heap_count)
			break;
		if (child + 1 < w->heap_count && before(&w->heap[child + 1], &w->heap[child]))
			child++;
		if (!before(&w->heap[child], &last))
			break;
		w->heap[i] = w->heap[child];
		i = child;
	}
	w->heap[i] = last;
	return first;
}

const char *storage_life(const struct storage_world *w, unsigned i)
{
	static char text[2][40];
	snprintf(text[i], sizeof(text[i]), "data%u/%llu", i + 1,
		 (unsigned long long)w->node[i].boot);
	return text[i];
}

bool storage_path(const struct storage_world *w, unsigned a, unsigned b)
{
	return w->node[a].up && w->node[b].up && !w->cut[a][b] && !w->cut[b][a] &&
	       !w->blocked[a][b] && !w->blocked[b][a] && w->node[a].paused_until <= w->now &&
	       w->node[b].paused_until <= w->now;
}

/* --- lives that are over */

void storage_over(struct storage_world *w, unsigned i, uint64_t boot)
{
	if (boot == 0)
		return;
	if (boot == w->node[i].boot)
		storage_fail(w, "%s says that it is over itself", storage_life(w, i));
	for (unsigned k = 0; k < w->over_count; k++) {
		if (w->over[k].life == boot && w->over[k].teller == w->node[i].boot)
			return;
	}
	if (w->over_count < sizeof(w->over) / sizeof(w->over[0])) {
		w->over[w->over_count].life = boot;
		w->over[w->over_count++].teller = w->node[i].boot;
	}
}

bool storage_is_over(const struct storage_world *w, unsigned i)
{
	for (unsigned k = 0; k < w->over_count; k++) {
		if (w->over[k].life == w->node[i].boot && w->node[!i].up &&
		    w->over[k].teller == w->node[!i].boot)
			return true;
	}
	return false;
}

void storage_check_life(struct storage_world *w, unsigned i)
{
	if (storage_is_over(w, i))
		storage_fail(w, "%s writes after the DLM was told that it is over",
			     storage_life(w, i));
}

/* --- what is believed of others, and the machine */

static void perform(struct storage_world *w, unsigned i, const struct fence_actions *actions);

static void set_timer(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	uint64_t next = fence_next_ms(&n->fence);
	if (next == UINT64_MAX)
		return;
	uint64_t at = storage_when_us(w, n, next);
	if (n->timer_us > w->now && n->timer_us <= at)
		return;
	n->timer_us = at;
	storage_post(w,
		     (struct storage_event){.kind = AT_TIMER,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .process = n->process},
		     at);
}

static void step(struct storage_world *w, unsigned i, const struct fence_event *event)
{
	struct storage_node *n = &w->node[i];
	static struct fence_actions actions;
	fence_step(&n->fence, event, storage_local_ms(w, n), &actions);
	struct fence_actions mine = actions;
	perform(w, i, &mine);
	storage_lease_by_fence(w, i);
	if (n->won_us == 0 && fence_waits(&n->fence))
		n->won_us = w->now;
	if (n->up)
		set_timer(w, i);
}

static void member_changed(struct storage_world *w, unsigned i, unsigned about)
{
	struct storage_node *n = &w->node[i];
	unsigned count = 1;
	for (unsigned k = 0; k < w->plan.voters; k++)
		count += k != i && n->alive[k];
	if (i >= w->plan.voters)
		count--;
	n->quorum = count >= w->plan.voters / 2 + 1;
	step(w, i,
	     &(struct fence_event){.type = FENCE_MEMBER,
				   .from = (uint16_t)about,
				   .boot_id = n->known[about],
				   .alive = n->alive[about],
				   .quorum = n->quorum});
	storage_lease_step(w, i,
			   (struct lease_event){.type = LEASE_MEMBER,
						.from = (uint16_t)about,
						.alive = n->alive[about],
						.boot_id = n->known[about]});
}

static void start_process(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	static const uint16_t voter[STORAGE_NODES] = {0, 1, 2, 3, 4};
	const struct fence_config config = {
		.timers = {.ask_ms = 100,
			   .courtesy_ms = 300,
			   .show_ms = 200,
			   .meet_ms = 3000,
			   .patience_ms = STORAGE_PATIENCE_MS,
			   .act_ms = STORAGE_ACT_MS,
			   .wait_ms = w->plan.strict ? STORAGE_WAIT_MS : 0,
			   .watchdog_ms = w->plan.strict ? STORAGE_WATCHDOG_MS : 0,
			   .doubt_ms = w->plan.seed % 5 == 4 ? STORAGE_DOUBT_MS : 0,
			   .hear_ms = STORAGE_HEAR_MS,
			   .reach_ms = STORAGE_REACH_MS},
		.self = (uint16_t)i,
		.data = {0, 1},
		.voter_count = w->plan.voters,
		.voter = voter,
		.voters_hash = 42,
		.boot_id = n->boot,
		.kept = n->has_kept ? &n->kept : NULL,
	};
	n->process = ++w->processes;
	n->timer_us = 0;
	memset(n->known, 0, sizeof(n->known));
	memset(n->alive, 0, sizeof(n->alive));
	fence_init(&n->fence, &config, storage_local_ms(w, n));
	storage_post(w,
		     (struct storage_event){.kind = AT_BEAT,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .process = n->process},
		     w->now + storage_between(w, 0, BEAT_US));
	set_timer(w, i);
	storage_lease_start(w, i);
}

/* --- what the machine wants */

void storage_send(struct storage_world *w, unsigned from, unsigned to,
		  const struct fence_message *message, const struct lease_message *lease)
{
	struct storage_node *n = &w->node[from];
	bool lost = w->cut[from][to] || storage_below(w, 1000) < w->loss_permille;
	uint64_t delay = storage_between(w, 200, 3000);
	if (storage_below(w, 1000) < w->late_permille)
		delay += storage_between(w, 0, 3000 * STORAGE_US);
	struct storage_event event = {.kind = AT_PACKET,
				      .node = (uint8_t)to,
				      .from = (uint8_t)from,
				      .from_boot = n->boot,
				      .to_boot = n->known[to]};
	if (message)
		event.message = *message;
	else if (lease)
		event.lease = *lease;
	event.of_lease = lease != NULL;
	if (lost || ((message || lease) && n->known[to] == 0))
		return;
	storage_post(w, event, w->now + delay);
	if ((message || lease) && storage_below(w, 1000) < w->late_permille)
		storage_post(w, event, w->now + delay + storage_between(w, 0, 1000 * STORAGE_US));
}

/* Node k could tell node i of the word by which that one's disk was given up. */
static bool knows_word(const struct storage_world *w, unsigned k, unsigned i)
{
	const struct storage_node *n = &w->node[k];
	const uint32_t term = w->node[i].drbd.term;
	return (n->fence.kept.known_by == 1 + !i && n->fence.kept.known_term > term) ||
	       (k == !i && n->drbd.attached && n->drbd.term > term);
}

/* docs/concepts/failover.md, "Limits": node i, whose disk was given up, has listened for as long as
 * it takes to hear whoever is alive, and nobody who knows could speak with it. */
static bool has_no_chance(const struct storage_world *w, unsigned i)
{
	const struct storage_drbd *d = &w->node[i].drbd;
	return d->unaware && d->heard_us == 0 &&
	       w->now - d->attached_us >= STORAGE_HEAR_MS * STORAGE_US * 9 / 10;
}

static void crash(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	if (!n->up)
		return;
	storage_trace(w, "node %u/%llu goes down", i, (unsigned long long)n->boot);
	n->up = n->away = n->leaving = n->has_kept = n->told_may_write = n->told_force =
		n->said_may_write = false;
	n->paused_until = 0;
	memset(&n->kept, 0, sizeof(n->kept));
	if (i > 1)
		return;
	storage_drbd_crash(w, i);
	storage_dlm_crash(w, i);
	storage_lease_crash(w, i);
}

static void reset(struct storage_world *w, unsigned i)
{
	w->resets++;
	if (w->lost_boot[0] != w->node[0].boot && w->lost_boot[1] != w->node[1].boot)
		storage_fail(w, "%s resets although no link was lost", storage_life(w, i));
	if (w->calm)
		storage_fail(w, "%s resets in calm weather", storage_life(w, i));
	const struct storage_node *peer = &w->node[!i];
	if (storage_hangs(w, !i) && !storage_hangs(w, i) &&
	    peer->won_us > peer->drbd.hangs_from + STORAGE_SILENT_MS * STORAGE_US)
		storage_fail(w, "%s resets for one whose disk hangs", storage_life(w, i));
	crash(w, i);
	storage_post(w, (struct storage_event){.kind = AT_POWER, .node = (uint8_t)i},
		     w->now + storage_between(w, 1000 * STORAGE_US, 4000 * STORAGE_US));
}

/* What the supervising process and those who wait on the fence worker hear of it. */
static void tell_state(struct storage_world *w, unsigned i, uint8_t state)
{
	struct storage_node *n = &w->node[i];
	n->said_may_write = fence_may_write(&n->fence);
	n->fifo_us = w->now + 500 > n->fifo_us ? w->now + 500 : n->fifo_us;
	storage_post(w,
		     (struct storage_event){.kind = AT_STATE,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .may_write = n->said_may_write,
					    .force = fence_may_force(&n->fence.kept),
					    .action.state = state,
					    .lost_boot = n->fence.kept.lost_boot},
		     n->fifo_us);
}

static void perform(struct storage_world *w, unsigned i, const struct fence_actions *actions)
{
	struct storage_node *n = &w->node[i];
	for (size_t k = 0; k < actions->count && n->up; k++) {
		const struct fence_action *action = &actions->action[k];
		struct storage_event event = {
			.kind = AT_ORDER, .node = (uint8_t)i, .boot = n->boot};
		switch (action->type) {
		case FENCE_SEND:
			storage_send(w, i, action->to, &action->message, NULL);
			break;
		case FENCE_KEEP:
			n->kept = n->fence.kept;
			n->has_kept = true;
			break;
		case FENCE_RESET:
			storage_trace(w, "%s resets", storage_life(w, i));
			reset(w, i);
			break;
		case FENCE_STATE:
			storage_trace(w, "%s: %s (epoch %u)", storage_life(w, i),
				      fence_state_name(action->state),
				      n->fence.kept.certificate.epoch);
			if (action->state == FENCE_SOLO && has_no_chance(w, i)) {
				storage_trace(w, "… and cannot know better: it is switched off");
				crash(w, i);
				break;
			}
			w->wins += action->state == FENCE_SOLO;
			if (action->state == FENCE_CUTTING)
				n->won_us = 0;
			if (action->state == FENCE_SOLO && n->won_us == 0)
				n->won_us = w->now;
			tell_state(w, i, action->state);
			break;
		case FENCE_RESUME:
			storage_over(w, i, action->boot_id);
			__attribute__((fallthrough));
		case FENCE_CUT:
		case FENCE_CONNECT:
			if (action->type != FENCE_RESUME)
				storage_trace(w, "%s: %s", storage_life(w, i),
					      action->type == FENCE_CUT ? "cut" : "connect");
			event.action = *action;
			n->fifo_us = w->now + 500 > n->fifo_us ? w->now + 500 : n->fifo_us;
			n->fifo_us += storage_between(w, 0, 2000);
			if (n->fifo_us < w->now + 5000 && storage_below(w, 30) == 0 && !w->prompt)
				n->fifo_us += storage_below(w, 800 * STORAGE_US);
			storage_post(w, event, n->fifo_us);
			break;
		}
	}
	if (n->up && n->said_may_write != fence_may_write(&n->fence))
		tell_state(w, i, n->fence.kept.state);
}

/* --- events */

static void beat(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	for (unsigned k = 0; k < w->plan.voters || k < 2; k++) {
		if (k == i)
			continue;
		storage_send(w, i, k, NULL, NULL);
		if (n->alive[k] && w->now - n->heard_us[k] > DEAD_US) {
			n->alive[k] = false;
			storage_trace(w, "node %u takes node %u for dead", i, k);
			member_changed(w, i, k);
			if (!n->up)
				return;
		}
	}
	storage_post(w,
		     (struct storage_event){.kind = AT_BEAT,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .process = n->process},
		     w->now + BEAT_US);
}

static void packet(struct storage_world *w, unsigned i, const struct storage_event *event)
{
	struct storage_node *n = &w->node[i], *sender = &w->node[event->from];
	/* A life is proven by an exchange, so that it was the present one a moment ago. */
	if (n->known[event->from] != event->from_boot) {
		if (!sender->up || sender->boot != event->from_boot)
			return;
		n->known[event->from] = event->from_boot;
		n->alive[event->from] = false;
	}
	n->heard_us[event->from] = w->now;
	/* Who has not heard this life cannot be asked, and tells it nothing. */
	if (i < 2 && n->drbd.heard_us == 0 && sender->known[i] == n->boot &&
	    knows_word(w, event->from, i))
		n->drbd.heard_us = w->now;
	if (!n->alive[event->from]) {
		n->alive[event->from] = true;
		member_changed(w, i, event->from);
		if (!n->up)
			return;
	}
	if (event->of_lease && event->to_boot == n->boot)
		storage_lease_step(w, i,
				   (struct lease_event){.type = LEASE_RECEIVED,
							.from = event->from,
							.boot_id = event->from_boot,
							.message = &event->lease});
	if (event->of_lease)
		return;
	if (event->message.kind == FENCE_DENY)
		storage_trace(w, "node %u denies node %u: %u (asked %u; voted %u of %llu %llu)",
			      event->from, i, event->message.reason,
			      event->message.certificate.epoch, sender->fence.kept.voted.epoch,
			      (unsigned long long)sender->fence.kept.voted.boot[0],
			      (unsigned long long)sender->fence.kept.voted.boot[1]);
	if (event->message.kind == 0 || event->to_boot != n->boot)
		return;
	step(w, i,
	     &(struct fence_event){.type = FENCE_RECEIVED,
				   .from = event->from,
				   .boot_id = event->from_boot,
				   .message = &event->message});
}

static void power_on(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	if (n->up)
		return;
	n->up = true;
	n->boot = ++w->boots;
	n->fifo_us = 0;
	storage_trace(w, "node %u/%llu boots", i, (unsigned long long)n->boot);
	n->rate_ppm = (int64_t)storage_below(w, 100001) - 50000;
	start_process(w, i);
	if (i > 1)
		return;
	storage_drbd_boot(w, i);
	storage_dlm_boot(w, i);
}

static void on_state(struct storage_world *w, const struct storage_event *event)
{
	unsigned i = event->node;
	uint8_t state = event->action.state;
	w->node[i].told_may_write = event->may_write;
	w->node[i].told_force = event->force;
	storage_dlm_word(w, i, state == FENCE_SOLO, event->lost_boot);
}

static void dispatch(struct storage_world *w, struct storage_event *event)
{
	struct storage_node *n = &w->node[event->node];
	switch (event->kind) {
	case AT_TICK:
		storage_drbd_tick(w);
		storage_post(w, *event, w->now + TICK_US);
		return;
	case AT_SYNCED:
		storage_drbd_event(w, event);
		return;
	case AT_POWER:
		power_on(w, event->node);
		return;
	default:
		break;
	}
	if (!n->up || (event->kind != AT_PACKET && event->boot != n->boot))
		return;
	if (n->paused_until > w->now) { /* in order, later */
		storage_post(w, *event, n->paused_until);
		return;
	}
	switch (event->kind) {
	case AT_TIMER:
		if (event->process == n->process)
			step(w, event->node, &(struct fence_event){.type = FENCE_TIME});
		break;
	case AT_BEAT:
		if (event->process == n->process)
			beat(w, event->node);
		break;
	case AT_PACKET:
		packet(w, event->node, event);
		break;
	case AT_FACTS:
		step(w, event->node,
		     &(struct fence_event){.type = FENCE_FACTS, .facts = event->facts});
		break;
	case AT_ORDER:
		storage_order(w, event->node, &event->action);
		break;
	case AT_STATE:
		on_state(w, event);
		break;
	case AT_LEASE_TIMER:
	case AT_TOLD_LEASE:
		storage_lease_event(w, event);
		break;
	case AT_ATTACH:
	case AT_REPLICATE:
	case AT_ACKNOWLEDGE:
		storage_drbd_event(w, event);
		break;
	default:
		storage_dlm_event(w, event);
		break;
	}
}

/* --- for the plan */

bool storage_run(struct storage_world *w, uint64_t us)
{
	uint64_t end = w->now + us;
	while (w->heap_count > 0 && w->heap[0].time_us <= end && w->failure[0] == '\0') {
		struct storage_event event = take(w);
		w->now = event.time_us > w->now ? event.time_us : w->now;
		w->events++;
		dispatch(w, &event);
		storage_dlm_check(w);
		storage_lease_check(w);
	}
	w->now = end;
	return w->failure[0] == '\0';
}

void storage_power(struct storage_world *w, unsigned i, bool on)
{
	if (on)
		power_on(w, i);
	else
		crash(w, i);
}

void storage_restart(struct storage_world *w, unsigned i)
{
	if (!w->node[i].up)
		return;
	storage_trace(w, "node %u: the gossip process is replaced", i);
	start_process(w, i);
	if (i > 1)
		return;
	storage_send_facts(w, i);
	if (w->node[i].away)
		step(w, i, &(struct fence_event){.type = FENCE_AWAY, .alive = true});
}

bool storage_confirm(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	const struct storage_drbd *d = &n->drbd, *other = &w->node[!i].drbd;
	/* The operator tells the truth: it is off. */
	if (!n->up || w->node[!i].up || n->paused_until > w->now)
		return false;
	const bool heard = fence_accepts_confirm(&n->fence);
	storage_trace(w, "%s is told that the other is off%s", storage_life(w, i),
		      heard ? "" : ", in vain");
	if (heard && d->disk == DISK_INCONSISTENT)
		storage_fail(w, "%s would go on with an unfinished copy", storage_life(w, i));
	/* One that went on alone is given up only if it is lost, and its disk with it. So is one
	 * that began a history of its own, since this disk gave errors, and had no time for more.
	 */
	if (heard && (d->disk == DISK_OUTDATED || other->peer_outdated ||
		      other->bitmap == d->uuid || !storage_has_all(w, i)))
		storage_drbd_lose(w, !i);
	w->confirms += heard;
	if (heard)
		n->drbd.unaware = false;
	step(w, i,
	     &(struct fence_event){.type = FENCE_CONFIRM,
				   .word = (uint32_t)(w->now / (1000 * STORAGE_US))});
	return heard;
}

void storage_away(struct storage_world *w, unsigned i, bool away)
{
	struct storage_node *n = &w->node[i];
	if (!n->up || n->paused_until > w->now || n->away == away)
		return;
	storage_trace(w, "%s is drained%s", storage_life(w, i), away ? "" : " no more");
	n->away = away;
	step(w, i, &(struct fence_event){.type = FENCE_AWAY, .alive = away, .quorum = n->quorum});
}

void storage_discard(struct storage_world *w, unsigned i)
{
	storage_trace(w, "%s is told to give up its own changes", storage_life(w, i));
	step(w, i, &(struct fence_event){.type = FENCE_DISCARD});
}

bool storage_serves(const struct storage_world *w, unsigned i)
{
	if (!storage_writable(w, i) || !fence_may_write(&w->node[i].fence) ||
	    !storage_mounted(w, i))
		return false;
	for (unsigned lease = 0; w->plan.leases && lease < STORAGE_LEASES; lease++) {
		if (!storage_addressed(w, 0, lease) && !storage_addressed(w, 1, lease))
			return false;
	}
	return true;
}

bool storage_paired(const struct storage_world *w)
{
	/* An unmount that waits for the database server's end is trouble still to come. */
	if (w->node[0].dlm.unmount || w->node[1].dlm.unmount)
		return false;
	return storage_serves(w, 0) && storage_serves(w, 1) && w->node[0].drbd.connected &&
	       w->node[0].fence.kept.state == FENCE_PAIRED &&
	       w->node[1].fence.kept.state == FENCE_PAIRED;
}

void storage_start(struct storage_world *w, const struct storage_plan *plan)
{
	memset(w, 0, sizeof(*w));
	w->plan = *plan;
	w->random = plan->seed * 0x9e3779b97f4a7c15u + 88172645463325252u;
	w->uuids = 1;
	for (unsigned i = 0; i < 2; i++) {
		w->node[i].drbd.uuid = 1;
		w->node[i].drbd.saved = DISK_UP_TO_DATE;
	}
	w->flag_until_synced = storage_below(w, 2);
	for (unsigned i = 0; i < plan->voters; i++)
		storage_post(w, (struct storage_event){.kind = AT_POWER, .node = (uint8_t)i},
			     storage_between(w, 0, 2000 * STORAGE_US));
	storage_post(w, (struct storage_event){.kind = AT_TICK}, 0);
}

void storage_stop(struct storage_world *w)
{
	free(w->heap);
	w->heap = NULL;
}
