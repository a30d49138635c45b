/* The fencing machine's beginning, and what is said of it outside. */
#include "src/cluster/fence.h"

#include <string.h>

#include "src/cluster/fence_step.h"

size_t fence_place(const struct fence *f, uint16_t member)
{
	for (size_t i = 0; i < f->voter_count; i++) {
		if (f->voter[i] == member)
			return i;
	}
	return FENCE_VOTERS_MAX;
}

void fence_init(struct fence *fence, const struct fence_config *config, uint64_t now_ms)
{
	memset(fence, 0, sizeof(*fence));
	fence->timers = config->timers;
	fence->self = config->self;
	fence->data[0] = config->data[0];
	fence->data[1] = config->data[1];
	fence->side = 2;
	for (uint8_t side = 0; side < 2; side++) {
		if (config->data[0] != FENCE_NONE && config->data[1] != FENCE_NONE &&
		    config->data[side] == config->self)
			fence->side = side;
	}
	fence->voter_count =
		config->voter_count < FENCE_VOTERS_MAX ? config->voter_count : FENCE_VOTERS_MAX;
	memcpy(fence->voter, config->voter, fence->voter_count * sizeof(fence->voter[0]));
	fence->voters_hash = config->voters_hash;
	fence->boot_id = config->boot_id;
	if (config->kept)
		fence->kept = *config->kept;
	if (fence->side > 1)
		fence->kept.state = FENCE_NO_PART;
	else if (fence->kept.state == FENCE_NO_PART)
		fence->kept.state = FENCE_BOOT;
	/* An earlier process may have had reasons. */
	fence->renew = fence->kept.state == FENCE_PAIRED;
	size_t place = fence_place(fence, fence->self);
	if (place < FENCE_VOTERS_MAX)
		fence->voter_boot[place] = fence->boot_id;
	for (unsigned side = 0; side < 2; side++) {
		if (config->data[side] == config->self)
			fence->data_boot[side] = fence->boot_id;
	}
	fence->turn_ms = now_ms;
	fence->ask_due_ms = fence->show_due_ms = fence->propose_due_ms = now_ms;
}

bool fence_may_write(const struct fence *fence)
{
	const struct fence_facts *facts = &fence->facts;
	/* Rule 7: alone already, but for the link that must not come up again. */
	const bool by_consent = fence->kept.state == FENCE_CUTTING &&
				fence->kept.certificate.epoch != 0 && facts->known &&
				!facts->connected && facts->up_to_date && facts->peer_outdated;
	const bool as_heir = fence->kept.state == FENCE_CUTTING && !fence->kept.yielded &&
			     facts->up_to_date && fence_inherits(fence) && !fence->timers.wait_ms;
	return fence->kept.state == FENCE_PAIRED || fence->kept.state == FENCE_SOLO || by_consent ||
	       as_heir;
}

bool fence_is_unequal(const struct fence *fence)
{
	const uint32_t own_ms = fence->timers.watchdog_ms;
	return fence->timers.wait_ms != 0 && (own_ms == 0 || fence->peer_watchdog_ms != own_ms);
}

bool fence_waits(const struct fence *fence)
{
	return fence->kept.state == FENCE_CUTTING && fence->wait_until_ms != 0;
}

bool fence_has_yielded(const struct fence_kept *kept)
{
	return kept->state == FENCE_CAMPAIGN && kept->yielded;
}

bool fence_accepts_confirm(const struct fence *fence)
{
	const struct fence_facts *facts = &fence->facts;
	const bool undecided =
		fence->kept.state == FENCE_BOOT || fence->kept.state == FENCE_CAMPAIGN;
	if (fence->side > 1 || fence->peer_alive || !facts->known || facts->connected)
		return false;
	return fence_waits(fence) || (undecided && facts->consistent);
}

bool fence_may_force(const struct fence_kept *kept)
{
	return kept->state == FENCE_SOLO && kept->forced;
}

bool fence_stands_alone(const struct fence *f)
{
	const struct fence_facts *facts = &f->facts;
	return facts->known && f->kept.command == FENCE_CONNECT && facts->order == f->kept.order &&
	       facts->cut && !facts->connected;
}

/* Only one of the two may have noticed: the other one goes on trying. */
bool fence_is_refused(const struct fence *fence)
{
	return fence->side < 2 && fence->facts.known && !fence->facts.connected &&
	       (fence_stands_alone(fence) || fence->peer_flags & FENCE_SHOWS_REFUSED);
}

bool fence_accepts_discard(const struct fence *fence)
{
	return fence->kept.state == FENCE_BOOT && fence->peer_alive && fence_is_refused(fence) &&
	       !fence->facts.primary;
}

const char *fence_state_name(unsigned state)
{
	static const char *const names[] = {"no part", "boot", "paired", "campaign",
					    "cutting", "solo", "lost"};
	return state < sizeof(names) / sizeof(names[0]) ? names[state] : "?";
}
