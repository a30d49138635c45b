#include "services/storage/dlm/control.h"

#include <string.h>

#include "src/base/bytes.h"

uint64_t control_boot_number(const uint8_t boot[WIRE_BOOT_BYTES])
{
	return get64(boot);
}

void control_boot_bytes(uint64_t number, uint8_t boot[WIRE_BOOT_BYTES])
{
	memset(boot, 0, WIRE_BOOT_BYTES);
	put64(boot, number);
}

static struct control_action *act(struct control_actions *actions, enum control_do what,
				  size_t lockspace)
{
	struct control_action *action = &actions->action[actions->count];

	if (actions->count + 1 < CONTROL_ACTIONS_MAX)
		actions->count++;
	*action = (struct control_action){.what = what, .lockspace = lockspace};
	return action;
}

/* What the view machine of one lockspace decided. What is saved and shown comes at the end. */
static void append(const struct control *c, struct control_actions *actions, size_t lockspace,
		   const struct view_actions *of_view)
{
	static const uint8_t kernel[] = {[VIEW_DO_STOP] = CONTROL_STOP,
					 [VIEW_DO_FORGET_PEER] = CONTROL_FORGET,
					 [VIEW_DO_START] = CONTROL_START,
					 [VIEW_DO_JOINED] = CONTROL_JOINED,
					 [VIEW_DO_LEFT] = CONTROL_LEFT};

	for (size_t i = 0; i < of_view->count; i++) {
		const enum view_do what = of_view->action[i].what;
		if (what < VIEW_DO_SEND)
			act(actions, kernel[what], lockspace)->members = of_view->action[i].members;
		else if (what == VIEW_DO_SEND)
			actions->show |= 1u << lockspace;
		else if (what == VIEW_DO_BREAK)
			act(actions, CONTROL_BREAK, lockspace)->why =
				"its view contradicts this node's";
		else if (c->solo) /* it is the other one that is to go */
			act(actions, CONTROL_BREAK, lockspace)->why = "it is fenced";
		else
			act(actions, CONTROL_EXCLUDED, lockspace);
	}
	actions->save |= 1u << lockspace;
}

static void begin(struct control_actions *actions)
{
	actions->count = 0;
	actions->save = actions->show = 0;
}

static void finish(const struct control *c, struct control_actions *actions)
{
	for (size_t i = 0; i < c->count; i++)
		if (actions->save & 1u << i)
			act(actions, CONTROL_SAVE, i);
	for (size_t i = 0; i < c->count; i++)
		if (actions->show & 1u << i)
			act(actions, CONTROL_SHOW, i);
}

static void for_each(struct control *c, void (*event)(struct view_machine *, struct view_actions *),
		     struct control_actions *actions)
{
	for (size_t i = 0; i < c->count; i++) {
		struct view_actions of_view = {0};
		event(&c->lockspace[i].machine, &of_view);
		append(c, actions, i, &of_view);
	}
}

/*
 * The lockspaces share one connection to the peer, and the first CONTROL_FORGET closes it. The kernel
 * fails the lock requests of a lockspace that still runs then, so all halt before.
 */
static void recover_peer(struct control *c,
			 void (*event)(struct view_machine *, struct view_actions *),
			 struct control_actions *actions)
{
	for_each(c, view_halt, actions);
	for_each(c, event, actions);
}

/* Finds or adds; NULL: the table is full. */
static struct control_lockspace *find(struct control *c, const char *name,
				      struct control_actions *actions)
{
	struct control_lockspace *lockspace = c->lockspace;

	for (; lockspace < c->lockspace + c->count; lockspace++)
		if (strcmp(lockspace->name, name) == 0)
			return lockspace;
	if (c->count == CONTROL_LOCKSPACES_MAX || strlen(name) >= WIRE_LOCKSPACE_BYTES)
		return NULL;
	memcpy(lockspace->name, name, strlen(name) + 1);
	view_init(&lockspace->machine, c->self, c->peer);
	struct view_actions of_view = {0};
	/* The next process must know of it before the kernel does. */
	if (actions)
		act(actions, CONTROL_SAVE, c->count);
	if (c->linked)
		view_connected(&lockspace->machine, &of_view);
	else if (c->alone)
		view_peer_dead(&lockspace->machine, &of_view);
	if (of_view.count > 0)
		append(c, actions, c->count, &of_view);
	c->count++;
	return lockspace;
}

void control_init(struct control *c, uint8_t self, uint8_t peer)
{
	memset(c, 0, sizeof(*c));
	c->self = self;
	c->peer = peer;
}

bool control_resume(struct control *c, const char *name, bool exists, bool member,
		    const struct wire_message *saved, uint16_t peer_id)
{
	struct control_lockspace *lockspace = find(c, name, NULL);

	if (!lockspace || (member && !saved))
		return false;
	/* A kernel that waits to be let in has said so, perhaps to nobody; and one that was let in
	 * since the last view that was saved did want it. */
	const bool let_in =
		saved && saved->view.phase == VIEW_START && !(saved->view.members & c->self);
	const bool want = exists && (!member || let_in || saved->want);
	if (!saved) {
		lockspace->machine.want = want;
		return true;
	}
	view_resume(&lockspace->machine, &saved->view, want, exists && member);
	/* Some may have been saved with a new life already. Until all are, that one is in no view.
	 */
	if (c->peer != 0 && saved->from == peer_id &&
	    (c->peer_boot == 0 || ((saved->view.base | saved->view.members) & c->peer)))
		c->peer_boot = control_boot_number(saved->boot);
	return true;
}

void control_saved(const struct control *c, size_t lockspace, uint16_t peer_id,
		   struct wire_message *saved)
{
	const struct control_lockspace *of = &c->lockspace[lockspace];

	*saved = (struct wire_message){
		.kind = WIRE_VIEW, .view = of->machine.view, .want = of->machine.want};
	saved->from = c->peer_boot != 0 ? peer_id : 0;
	control_boot_bytes(c->peer_boot, saved->boot);
	memcpy(saved->lockspace, of->name, sizeof(saved->lockspace));
}

void control_started(struct control *c, struct control_actions *actions)
{
	begin(actions);
	for_each(c, view_disconnected, actions);
	finish(c, actions);
}

bool control_wish(struct control *c, const char *name, bool want, struct control_actions *actions)
{
	struct view_actions of_view = {0};

	begin(actions);
	struct control_lockspace *lockspace = find(c, name, actions);
	if (!lockspace)
		return false;
	view_want(&lockspace->machine, want, &of_view);
	append(c, actions, (size_t)(lockspace - c->lockspace), &of_view);
	finish(c, actions);
	return true;
}

/* Who is a member now has been agreed with since this node was alone: the word that it is so is an
 * old one. */
static bool new_life_is_member(const struct control *c)
{
	if (c->peer_boot == 0 || c->peer_boot == c->lost_boot)
		return false;
	for (size_t i = 0; i < c->count; i++)
		if (c->lockspace[i].machine.view.members & c->peer)
			return true;
	return false;
}

/*
 * This node goes on alone: what the other one held here is free. A life of it that is linked is a
 * new one, unless it is the very one that lost: that one is not spoken with.
 */
static void follow_word(struct control *c, struct control_actions *actions)
{
	const bool lost = c->linked && c->lost_boot != 0 && c->peer_boot == c->lost_boot;

	if (!c->solo || (c->linked && !lost))
		return;
	if (lost)
		act(actions, CONTROL_BREAK, 0)->why = "its old life is over";
	c->linked = false;
	if (c->alone || new_life_is_member(c))
		return;
	c->alone = true;
	recover_peer(c, view_peer_dead, actions);
	if (c->peer_boot != 0)
		act(actions, CONTROL_REMOVE_PEER, 0)->why = "is fenced";
	c->peer_boot = 0;
}

void control_linked(struct control *c, uint64_t boot, struct control_actions *actions)
{
	begin(actions);
	if (c->solo && c->lost_boot != 0 && boot == c->lost_boot) {
		act(actions, CONTROL_BREAK, 0)->why = "its old life is over";
		return;
	}
	if (c->peer_boot != boot && c->peer_boot != 0)
		recover_peer(c, view_peer_anew, actions);
	/* Nothing that is known: perhaps something that an earlier process knew. */
	if (c->peer_boot != boot)
		act(actions, CONTROL_REMOVE_PEER, 0)->why =
			c->peer_boot != 0 ? "has started anew" : NULL;
	act(actions, CONTROL_ADD_PEER, 0);
	c->alone = false;
	c->linked = true;
	c->peer_boot = boot;
	for_each(c, view_connected, actions);
	finish(c, actions);
}

void control_unlinked(struct control *c, struct control_actions *actions)
{
	begin(actions);
	c->linked = false;
	for_each(c, view_disconnected, actions);
	follow_word(c, actions);
	finish(c, actions);
}

bool control_shown(struct control *c, const struct wire_message *message,
		   struct control_actions *actions)
{
	struct view_actions of_view = {0};

	begin(actions);
	if (!c->linked)
		return true;
	struct control_lockspace *lockspace = find(c, message->lockspace, actions);
	if (!lockspace)
		return false;
	view_shown(&lockspace->machine, &message->view, message->want, message->halted, &of_view);
	append(c, actions, (size_t)(lockspace - c->lockspace), &of_view);
	finish(c, actions);
	return true;
}

void control_word(struct control *c, bool solo, uint64_t lost_boot, struct control_actions *actions)
{
	begin(actions);
	c->solo = solo;
	c->lost_boot = lost_boot;
	follow_word(c, actions);
	finish(c, actions);
}
