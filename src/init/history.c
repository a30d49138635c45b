#include "src/init/history.h"

#include <string.h>

#include "src/base/loop.h"

static struct history events;

const struct history *history(void)
{
	return &events;
}

void history_add(uint8_t change, uint16_t index, const struct member_said *said)
{
	events.event[events.next % HISTORY_EVENTS] = (struct history_event){
		.change = change, .index = index, .said = *said, .at_ms = loop_now_ms()};
	events.next++;
	if (events.next - events.first > HISTORY_EVENTS)
		events.first = events.next - HISTORY_EVENTS;
}

void history_end(void)
{
	events.first = ++events.next;
}

static bool same_statement(const struct member_said *a, const struct member_said *b)
{
	return a->ready == b->ready && a->boot_id == b->boot_id && a->services == b->services &&
	       a->services_ready == b->services_ready && a->services_failed == b->services_failed &&
	       a->tags_bytes == b->tags_bytes && memcmp(a->tags, b->tags, sizeof(a->tags)) == 0;
}

static enum member_change change_between(const struct member_said *before,
					 const struct member_said *now)
{
	if (now->state == MEMBER_ALIVE && now->boot_id != before->boot_id)
		return MEMBER_CHANGE_JOINED;
	if (now->state == before->state)
		return same_statement(before, now) ? MEMBER_CHANGE_NUMBERS : MEMBER_CHANGE_UPDATED;
	return now->state == MEMBER_UNKNOWN ? MEMBER_CHANGE_NUMBERS
					    : membership_change_to(before->state, now->state);
}

void history_follow(const struct cluster_state *before, const struct cluster_state *now)
{
	for (uint16_t i = 0; i < now->node_count; i++) {
		const struct member_said *was = &before->member[i].said, *is = &now->member[i].said;
		const enum member_change change = change_between(was, is);
		if (change != MEMBER_CHANGE_NUMBERS)
			history_add((uint8_t)change, i, is);
		if (is->conflict != was->conflict)
			history_add(HISTORY_CONFLICT, i, is);
	}
}
