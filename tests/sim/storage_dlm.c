/* The lock manager: the program's control processes, the connection between them, and a model of
 * the kernel's lockspace: storage.h. */
#include "tests/sim/storage.h"

#include <string.h>

#define TICK_US (20 * STORAGE_US)

static const char lockspace[] = "A5F2";

static uint64_t *ran_with(struct storage_world *w, uint64_t boot)
{
	return &w->ran_with[boot % STORAGE_LIVES];
}

bool storage_mounted(const struct storage_world *w, unsigned i)
{
	const struct storage_dlm *d = &w->node[i].dlm;
	return w->node[i].up && d->space == SPACE_IN && d->running;
}

/* --- the kernel */

static void kernel_forgets(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	if (d->running)
		storage_fail(w, "%s forgets a member while its lockspace runs", storage_life(w, i));
	d->forgotten = true;
	d->comms_life = 0;
}

/* The peer that was a member is none any more. */
static void peer_goes(struct storage_world *w, unsigned i, uint64_t was)
{
	struct storage_dlm *d = &w->node[i].dlm;
	if (*ran_with(w, was) != w->node[i].boot)
		return;
	if (!d->forgotten) {
		storage_fail(w, "%s lets a life's locks go as if it had left", storage_life(w, i));
		return;
	}
	w->recoveries++;
	storage_trace(w, "%s recovers the locks of life %llu", storage_life(w, i),
		      (unsigned long long)was);
	if (w->node[!i].boot == was && storage_completes(w, !i))
		storage_fail(w, "%s recovers a life that may still write", storage_life(w, i));
	storage_over(w, i, was);
}

static void kernel_starts(struct storage_world *w, unsigned i, uint8_t members)
{
	struct storage_dlm *d = &w->node[i].dlm;
	const bool with_peer = members & d->control.peer;
	const uint64_t was = d->peer_life;
	if (d->space == SPACE_OUT)
		storage_fail(w, "%s starts a lockspace that the kernel does not have",
			     storage_life(w, i));
	if (d->running)
		storage_fail(w, "%s changes the members of a lockspace that runs",
			     storage_life(w, i));
	if (with_peer && d->comms_life == 0)
		storage_fail(w, "%s starts with a peer that it does not know", storage_life(w, i));
	if (was != 0 && (!with_peer || was != d->comms_life || d->forgotten))
		peer_goes(w, i, was);
	storage_trace(w, "%s: view %llu, members %u", storage_life(w, i),
		      (unsigned long long)d->control.lockspace[0].machine.view.number, members);
	d->described = d->running = true;
	d->forgotten = false;
	d->members = members;
	d->peer_life = with_peer ? d->comms_life : 0;
	if (with_peer && d->space != SPACE_LEAVING)
		*ran_with(w, w->node[i].boot) = d->peer_life;
}

static void kernel_left(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	if (d->space != SPACE_LEAVING)
		storage_fail(w, "%s is put out of a lockspace that it has not left",
			     storage_life(w, i));
	storage_trace(w, "%s has left the lockspace", storage_life(w, i));
	d->space = SPACE_OUT;
	d->described = d->running = false;
	d->members = 0;
	d->peer_life = 0;
}

bool storage_lock(struct storage_world *w, unsigned i, unsigned lock)
{
	struct storage_dlm *d = &w->node[i].dlm, *p = &w->node[!i].dlm;
	if (!storage_mounted(w, i))
		return false;
	if (!d->lock[lock] && d->peer_life != 0) {
		/* It is given back at once, or never: what was written under it must be on the
		 * disk. */
		if (!storage_mounted(w, !i) || !storage_path(w, i, !i) ||
		    w->node[!i].boot != d->peer_life || p->peer_life != w->node[i].boot ||
		    (p->lock[lock] && w->node[!i].drbd.frozen) ||
		    (lock == STORAGE_SERVER_LOCK && w->node[!i].server.number != 0))
			return false;
		p->lock[lock] = false;
	}
	d->lock[lock] = true;
	if (p->lock[lock] && storage_completes(w, i) && storage_completes(w, !i))
		storage_fail(w, "both have the same lock");
	return true;
}

/* Two lockspaces that run, on two nodes whose writes are completed. */
void storage_dlm_check(struct storage_world *w)
{
	const struct storage_dlm *a = &w->node[0].dlm, *b = &w->node[1].dlm;
	if (!a->running || !b->running || !storage_completes(w, 0) || !storage_completes(w, 1))
		return;
	if (a->members != (VIEW_LOW | VIEW_HIGH) || b->members != (VIEW_LOW | VIEW_HIGH))
		storage_fail(w, "two lockspaces run with members %u and %u", a->members,
			     b->members);
	else if (a->peer_life != w->node[1].boot || b->peer_life != w->node[0].boot)
		storage_fail(w, "a new life is taken for an old one");
	else if (a->control.lockspace[0].machine.view.number !=
		 b->control.lockspace[0].machine.view.number)
		storage_fail(w, "two lockspaces run by different views");
}

/* --- the control process */

static void later(struct storage_world *w, unsigned i, enum storage_kind kind, uint64_t us)
{
	struct storage_node *n = &w->node[i];
	storage_post(w,
		     (struct storage_event){.kind = (uint8_t)kind,
					    .node = (uint8_t)i,
					    .boot = n->boot,
					    .process = n->dlm.process,
					    .connection = n->dlm.link},
		     w->now + us);
}

/* Its end of the connection. The process hears of it at its next turn. */
static void drop_link(struct storage_dlm *d)
{
	d->lost |= d->confirmed;
	d->confirmed = false;
	d->link = 0;
	d->broken_us = 0;
}

static void die(struct storage_world *w, unsigned i, uint64_t back_us)
{
	struct storage_dlm *d = &w->node[i].dlm;
	storage_trace(w, "%s: the lock manager's control ends", storage_life(w, i));
	d->alive = d->running = false; /* the monitor's close halts the kernel */
	drop_link(d);
	d->lost = false;
	d->dies_in = 0;
	d->process = ++w->dlm_processes;
	later(w, i, AT_DLM_START, back_us);
}

static void show(struct storage_world *w, unsigned i, const struct view_machine *machine)
{
	struct storage_dlm *d = &w->node[i].dlm;
	if (!d->confirmed)
		return;
	struct storage_event event = {.kind = AT_DLM_VIEW,
				      .node = !i,
				      .boot = w->node[!i].boot,
				      .process = w->node[!i].dlm.process,
				      .connection = d->link};
	event.view = (struct wire_message){.kind = WIRE_VIEW,
					   .view = machine->view,
					   .want = machine->want,
					   .halted = view_is_halted(machine)};
	memcpy(event.view.lockspace, lockspace, sizeof(lockspace));
	event.sequence = d->sent++;
	const uint64_t at = w->now + storage_between(w, 100, 3000);
	d->fifo_us = at > d->fifo_us ? at : d->fifo_us;
	storage_post(w, event, d->fifo_us);
}

static void perform_one(struct storage_world *w, unsigned i, const struct control_action *action)
{
	struct storage_dlm *d = &w->node[i].dlm;
	struct wire_message saved;
	switch (action->what) {
	case CONTROL_STOP:
		d->running = false;
		break;
	case CONTROL_FORGET:
		kernel_forgets(w, i);
		break;
	case CONTROL_START:
		kernel_starts(w, i, action->members);
		break;
	case CONTROL_JOINED:
		if (d->space != SPACE_JOINING)
			storage_fail(w, "%s is let in twice", storage_life(w, i));
		d->space = SPACE_IN;
		w->joins++;
		break;
	case CONTROL_LEFT:
		kernel_left(w, i);
		break;
	case CONTROL_REMOVE_PEER:
		d->comms_life = 0;
		break;
	case CONTROL_ADD_PEER:
		if (d->comms_life == 0)
			d->comms_life = d->control.peer_boot;
		break;
	case CONTROL_SAVE:
		control_saved(&d->control, action->lockspace, (uint16_t)(2 - i), &saved);
		wire_encode(d->saved, &saved);
		d->has_saved = true;
		break;
	case CONTROL_SHOW:
		show(w, i, &d->control.lockspace[action->lockspace].machine);
		break;
	case CONTROL_BREAK:
		storage_trace(w, "%s breaks the connection: %s", storage_life(w, i), action->why);
		if (d->control.linked && storage_completes(w, 0) && storage_completes(w, 1))
			storage_fail(w, "%s: %s", storage_life(w, i), action->why);
		drop_link(d);
		break;
	case CONTROL_EXCLUDED:
		if (storage_completes(w, i) && !storage_is_over(w, i))
			storage_fail(w, "%s is told to restart, and is no life that is over",
				     storage_life(w, i));
		die(w, i, 1000 * STORAGE_US);
		break;
	}
}

static void perform(struct storage_world *w, unsigned i, const struct control_actions *actions)
{
	struct storage_dlm *d = &w->node[i].dlm;
	for (size_t k = 0; k < actions->count && d->alive && w->failure[0] == '\0'; k++) {
		/* To let it in is two system calls in a row: START, JOINED. */
		if (d->dies_in > 0 && actions->action[k].what != CONTROL_JOINED &&
		    --d->dies_in == 0) {
			die(w, i, storage_between(w, 100 * STORAGE_US, 600 * STORAGE_US));
			return;
		}
		perform_one(w, i, &actions->action[k]);
	}
	if (actions->count + 1 >= CONTROL_ACTIONS_MAX)
		storage_fail(w, "too many actions");
}

/* The order of dlm.c: link_step() tells the end of a connection before any word of a new one. */
static void hear_loss(struct storage_world *w, unsigned i)
{
	static struct control_actions actions;
	struct storage_dlm *d = &w->node[i].dlm;
	if (!d->alive || !d->lost)
		return;
	d->lost = false;
	control_unlinked(&d->control, &actions);
	perform(w, i, &actions);
}

static void start(struct storage_world *w, unsigned i)
{
	static struct control_actions actions;
	struct storage_dlm *d = &w->node[i].dlm;
	struct wire_message saved;
	d->alive = true;
	d->started_us = w->now;
	d->link = 0;
	d->lost = d->confirmed = false;
	control_init(&d->control, i == 0 ? VIEW_LOW : VIEW_HIGH, i == 0 ? VIEW_HIGH : VIEW_LOW);
	const bool exists = d->space != SPACE_OUT;
	if (!exists)
		d->comms_life = 0; /* the cluster is described anew */
	if (d->has_saved && !wire_decode(&saved, d->saved))
		storage_fail(w, "what was saved cannot be read");
	if ((exists || d->has_saved) &&
	    !control_resume(&d->control, lockspace, exists, d->described,
			    d->has_saved ? &saved : NULL, (uint16_t)(2 - i)))
		storage_fail(w, "what an earlier process knew is lost");
	const struct view_machine *machine = &d->control.lockspace[0].machine;
	storage_trace(w, "%s: the lock manager's control starts: view %llu/%u %u to %u, %s%s",
		      storage_life(w, i), (unsigned long long)machine->view.number,
		      machine->view.phase, machine->view.base, machine->view.members,
		      machine->member ? "member" : "no member", machine->want ? ", wants" : "");
	control_started(&d->control, &actions);
	perform(w, i, &actions);
	later(w, i, AT_DLM_WORD, storage_between(w, 100, 200 * STORAGE_US));
}

static void wish(struct storage_world *w, unsigned i, bool want)
{
	static struct control_actions actions;
	struct storage_dlm *d = &w->node[i].dlm;
	d->space = want ? SPACE_JOINING : SPACE_LEAVING;
	storage_trace(w, "%s wants to %s", storage_life(w, i), want ? "join" : "leave");
	if (!want) { /* the last thing that an unmount does */
		memset(d->lock, 0, sizeof(d->lock));
		*ran_with(w, w->node[i].boot) = 0;
	}
	if (!d->alive)
		return;
	control_wish(&d->control, lockspace, want, &actions);
	perform(w, i, &actions);
}

/* --- the connection */

static void connect_link(struct storage_world *w)
{
	const uint64_t link = ++w->links;
	for (unsigned i = 0; i < 2; i++) {
		struct storage_dlm *d = &w->node[i].dlm;
		drop_link(d);
		d->link = link;
		d->sent = d->received = 0;
		d->fifo_us = 0;
		d->patience_us = storage_between(w, 1000 * STORAGE_US, 6000 * STORAGE_US);
		later(w, i, AT_DLM_CONFIRM, storage_between(w, 500, 6000));
	}
}

static void watch_link(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	const struct storage_dlm *p = &w->node[!i].dlm;
	if (d->link == 0)
		return;
	const bool path = storage_path(w, i, !i);
	const bool gone = !w->node[!i].up || !p->alive || p->link != d->link;
	if (path && gone) {
		if (storage_below(w, 3) == 0)
			drop_link(d);
	} else if (!path) {
		d->broken_us += TICK_US;
		if (d->broken_us >= d->patience_us)
			drop_link(d);
	} else {
		d->broken_us = 0;
	}
}

static void hear(struct storage_world *w, const struct storage_event *event)
{
	static struct control_actions actions;
	const unsigned i = event->node;
	struct storage_dlm *d = &w->node[i].dlm;
	if (d->link == 0 || event->connection != d->link || !d->alive)
		return;
	if (!storage_path(w, 0, 1)) { /* sent again */
		storage_post(w, *event, w->now + TICK_US);
		return;
	}
	if (event->kind == AT_DLM_CONFIRM) {
		if (w->node[!i].dlm.link != d->link)
			return;
		d->confirmed = true;
		storage_trace(w, "%s: connected", storage_life(w, i));
		control_linked(&d->control, w->node[!i].boot, &actions);
	} else if (event->sequence != d->received || !d->confirmed) {
		storage_post(w, *event, w->now + STORAGE_US);
		return;
	} else {
		d->received++;
		control_shown(&d->control, &event->view, &actions);
	}
	perform(w, i, &actions);
}

/* --- events */

void storage_dlm_event(struct storage_world *w, const struct storage_event *event)
{
	static struct control_actions actions;
	const unsigned i = event->node;
	struct storage_dlm *d = &w->node[i].dlm;
	if (event->process != d->process && event->kind != AT_DLM_WORD)
		return;
	hear_loss(w, i);
	switch (event->kind) {
	case AT_DLM_START:
		start(w, i);
		break;
	case AT_DLM_CONFIRM:
	case AT_DLM_VIEW:
		hear(w, event);
		break;
	default: /* AT_DLM_WORD: the present one, at the fence worker */
		if (!d->alive)
			break;
		control_word(&d->control, d->word.solo, d->word.lost_boot, &actions);
		perform(w, i, &actions);
	}
}

/* Whoever hears it late hears the newest. */
void storage_dlm_word(struct storage_world *w, unsigned i, bool solo, uint64_t lost_boot)
{
	struct storage_dlm *d = &w->node[i].dlm;
	d->word.solo = solo;
	d->word.lost_boot = lost_boot;
	uint64_t delay = storage_between(w, 100, 5 * STORAGE_US);
	if (storage_below(w, 30) == 0)
		delay += storage_below(w, 3000 * STORAGE_US);
	later(w, i, AT_DLM_WORD, delay);
}

void storage_dlm_tick(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	const struct storage_dlm *p = &w->node[!i].dlm;
	watch_link(w, i);
	hear_loss(w, i);
	if (i == 1 && d->alive && d->link == 0 && p->alive && storage_path(w, 0, 1) &&
	    storage_below(w, 8) == 0)
		connect_link(w);
	if (d->space == SPACE_OUT && !d->unmount && storage_writable(w, i) &&
	    storage_below(w, 4) == 0)
		wish(w, i, true);
	/* A wish to leave in the absence of a process that hears it is lost:
	 * services/storage/dlm/README.md. */
	if (d->space == SPACE_IN && d->unmount && d->alive && w->node[i].server.number == 0) {
		d->dies_in = 0;
		wish(w, i, false);
	}
	d->unmount |= w->node[i].away;
	if (d->space == SPACE_OUT && d->unmount && !w->node[i].away && !w->node[i].leaving &&
	    storage_below(w, 20) == 0)
		d->unmount = false;
}

void storage_unmount(struct storage_world *w, unsigned i)
{
	if (w->node[i].up && w->node[i].paused_until <= w->now)
		w->node[i].dlm.unmount = true;
}

void storage_dlm_kill(struct storage_world *w, unsigned i, unsigned in_actions)
{
	struct storage_dlm *d = &w->node[i].dlm;
	if (i > 1 || !w->node[i].up || !d->alive)
		return;
	if (in_actions > 0)
		d->dies_in = in_actions;
	else
		die(w, i, storage_between(w, 100 * STORAGE_US, 600 * STORAGE_US));
}

void storage_dlm_boot(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	memset(d, 0, sizeof(*d));
	d->process = ++w->dlm_processes;
	later(w, i, AT_DLM_START, storage_between(w, STORAGE_US, 500 * STORAGE_US));
}

void storage_dlm_crash(struct storage_world *w, unsigned i)
{
	struct storage_dlm *d = &w->node[i].dlm;
	d->alive = d->running = d->confirmed = d->lost = false;
	d->link = 0;
}
