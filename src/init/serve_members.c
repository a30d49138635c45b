#include "src/init/serve_members.h"

#include <stdio.h>
#include <string.h>

#include "src/init/cluster.h"
#include "src/init/history.h"

static uint64_t passed(uint64_t since_ms)
{
	uint64_t now_ms = loop_now_ms();

	return now_ms > since_ms ? now_ms - since_ms : 0;
}

static void put_member(struct control_member *out, size_t index)
{
	const struct cluster_view *view = cluster_view();

	out->view = view->state.member[index];
	out->self = index == view->state.self;
	out->stale = !view->running;
	out->since_ms = passed(view->member_since_ms[index]);
	member_alarm_text(&out->view, out->alarm);
}

static void put_gossip(struct control_gossip *out)
{
	const struct cluster_view *view = cluster_view();

	out->progress = view->state.progress;
	out->changes = view->state.changes;
	out->running = view->running;
	out->since_ms = passed(view->since_ms);
}

size_t members_count(void)
{
	const size_t nodes = cluster_view()->state.node_count;

	return nodes > 0 ? 1 + nodes : 0;
}

void members_fill(struct control_record *record, size_t number)
{
	/* The cluster file may have been read anew in between. */
	if (number == 0 || number >= members_count()) {
		record->type = CONTROL_GOSSIP_RECORD;
		put_gossip(&record->gossip);
		return;
	}
	record->type = CONTROL_MEMBER_RECORD;
	put_member(&record->member, number - 1);
}

void members_begin(struct members_cursor *cursor)
{
	cursor->next = history()->next;
	cursor->snapshot = 0;
}

static const char *event_name(unsigned change)
{
	switch (change) {
	case HISTORY_CONFLICT:
		return "conflict";
	case HISTORY_STOPPED:
		return "stopped";
	case HISTORY_STARTED:
		return "started";
	default:
		return member_change_name(change);
	}
}

bool members_next(const struct members_cursor *cursor, struct control_record *record)
{
	const struct cluster_state *state = &cluster_view()->state;
	const struct history *events = history();
	struct control_event *out = &record->event;

	if (!cluster_view()->cluster ||
	    (cursor->next == events->next && cursor->snapshot >= state->node_count))
		return false;
	record->type = CONTROL_EVENT_RECORD;
	if (cursor->next < events->first) {
		out->missed = events->first - cursor->next;
		snprintf(out->what, sizeof(out->what), "missed");
	} else if (cursor->snapshot < state->node_count) {
		out->number = events->next;
		snprintf(out->what, sizeof(out->what), "now");
		put_member(&out->member, cursor->snapshot);
	} else {
		const struct history_event *event = &events->event[cursor->next % HISTORY_EVENTS];
		out->number = cursor->next;
		out->age_ms = passed(event->at_ms);
		snprintf(out->what, sizeof(out->what), "%s", event_name(event->change));
		out->member.view = state->member[event->index];
		out->member.view.said = event->said;
		out->member.self = event->index == state->self;
	}
	return true;
}

void members_advance(struct members_cursor *cursor)
{
	if (cursor->next < history()->first)
		members_begin(cursor);
	else if (cursor->snapshot < cluster_view()->state.node_count)
		cursor->snapshot++;
	else
		cursor->next++;
}

void members_alarm(char *text, size_t bytes)
{
	const struct cluster_state *state = &cluster_view()->state;
	char alarm[WORDS_BYTES] = "";

	for (size_t i = 0; !alarm[0] && i < state->node_count; i++)
		member_alarm_text(&state->member[i], alarm);
	snprintf(text, bytes, "%s", alarm);
}
