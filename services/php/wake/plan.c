#include "services/php/wake/plan.h"

#include <sys/param.h>

#include "src/config/config.h"

#define RESERVE_MIN_BYTES  (UINT64_C(48) << 20) /* "available" includes PHP's own code */
#define RESERVE_DIVISOR	   8
#define APPLICATION_BYTES  (UINT64_C(64) << 20) /* an estimate for WordPress */
#define SLEEPERS_AT_ONCE   4			/* they have the memory of one awake site */
#define STARTING_MIN	   2
#define STARTING_MAX	   16
#define STARTING_FOR_TASKS 8 /* many sites have theirs in the same minute */

static uint64_t place_in_line(const struct sleeper *site)
{
	return site->wanted_ms ? site->wanted_ms : UINT64_MAX / 2 + site->changed_ms;
}

static struct sleeper *next_to_wake(struct sleeper *site, size_t count)
{
	struct sleeper *next = NULL;

	for (struct sleeper *s = site; s < site + count; s++)
		if (!s->awake && !s->verdict && (s->wanted_ms || s->task_due) &&
		    (!next || place_in_line(s) < place_in_line(next)))
			next = s;
	return next;
}

static bool is_needed(const struct sleeper *site)
{
	return site->busy || site->wanted_ms || site->task_due;
}

/* False: there is none. */
static bool rest_oldest_sleeper(struct sleeper *site, size_t count)
{
	struct sleeper *oldest = NULL;

	for (struct sleeper *s = site; s < site + count; s++)
		if (s->asleep && !s->verdict && !is_needed(s) &&
		    (!oldest || s->used_ms < oldest->used_ms))
			oldest = s;
	if (oldest)
		oldest->verdict = VERDICT_REST;
	return oldest;
}

static void make_room(const struct room *room, struct sleeper *site, size_t count, bool may_sleep,
		      bool by_force)
{
	struct sleeper *oldest = NULL, *newest = NULL;
	size_t rested = 0;

	for (struct sleeper *s = site; s < site + count; s++) {
		if (!s->awake)
			continue;
		if (!s->busy && room->now_ms >= s->used_ms + PLAN_IN_USE_MS &&
		    (!oldest || s->used_ms < oldest->used_ms))
			oldest = s;
		if (!newest || s->changed_ms > newest->changed_ms)
			newest = s;
	}
	if (oldest && may_sleep) {
		oldest->verdict = VERDICT_SLEEP;
		return;
	}
	while (rested < SLEEPERS_AT_ONCE && rest_oldest_sleeper(site, count))
		rested++;
	if (rested == 0 && oldest)
		oldest->verdict = VERDICT_REST;
	else if (rested == 0 && newest && by_force)
		newest->verdict = VERDICT_STOP;
}

static enum verdict by_time(const struct sleeper *site, const struct room *room)
{
	if (site->asleep && !is_needed(site) && room->now_ms >= site->used_ms + PLAN_SLEEP_MS)
		return VERDICT_REST;
	if (!site->awake || site->busy)
		return VERDICT_NONE;
	if (room->now_ms >= site->until_ms)
		return room->swap == SWAP_HAS_ROOM ? VERDICT_SLEEP : VERDICT_REST;
	return site->worn && room->now_ms >= site->used_ms + PLAN_RENEW_MS ? VERDICT_RENEW
									   : VERDICT_NONE;
}

void plan_decide(struct room *room, struct sleeper *site, size_t count)
{
	const uint64_t reserve = MAX(RESERVE_MIN_BYTES, room->total_bytes / RESERVE_DIVISOR);
	const bool is_critical = room->available_bytes < reserve / 2;
	bool is_short = room->available_bytes < reserve, too_many = false;
	size_t awake = 0, with_services = 0, starting = 0;

	for (struct sleeper *s = site; s < site + count; s++) {
		s->verdict = by_time(s, room);
		awake += s->awake;
		with_services += s->awake || s->asleep;
		starting += s->awake && room->now_ms < s->starting_until_ms;
	}
	for (struct sleeper *next = NULL; (next = next_to_wake(site, count)); awake++, starting++) {
		if (starting >= (next->wanted_ms ? STARTING_MAX : STARTING_FOR_TASKS))
			break;
		too_many = !next->asleep && with_services++ >= AWAKE_MAX;
		is_short = too_many ||
			   room->available_bytes < reserve + (starting + 1) * PLAN_SITE_BYTES;
		if (too_many || (is_short && awake > 0))
			break;
		if (starting >= STARTING_MIN &&
		    room->available_bytes < reserve + (starting + 1) * APPLICATION_BYTES) {
			is_short = next->wanted_ms; /* a task can wait for its turn */
			break;
		}
		next->verdict = VERDICT_WAKE;
	}
	if (room->now_ms < room->evicted_ms + PLAN_EVICT_MS ||
	    (!is_short && room->swap != SWAP_FULL))
		return;
	room->evicted_ms = room->now_ms;
	/* To compress takes time and memory, which a node in a critical state does not have. */
	if (is_short)
		make_room(room, site, count,
			  room->swap == SWAP_HAS_ROOM && !too_many && !is_critical,
			  awake > 1 && is_critical);
	else
		rest_oldest_sleeper(site, count);
}
