#include "services/php/wake/plan.h"

#include <sys/param.h>

#include "src/config/config.h"

#define RESERVE_MIN_BYTES  (UINT64_C(48) << 20) /* "available" includes PHP's own code */
#define RESERVE_DIVISOR	   8
#define APPLICATION_BYTES  (UINT64_C(64) << 20) /* an estimate for WordPress */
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

static void make_room(struct room *room, struct sleeper *site, size_t count, bool by_force)
{
	struct sleeper *oldest = NULL, *newest = NULL;

	for (struct sleeper *s = site; s < site + count; s++) {
		if (!s->awake)
			continue;
		if (!s->busy && room->now_ms >= s->used_ms + PLAN_IN_USE_MS &&
		    (!oldest || s->used_ms < oldest->used_ms))
			oldest = s;
		if (!newest || s->changed_ms > newest->changed_ms)
			newest = s;
	}
	if (oldest)
		oldest->verdict = VERDICT_REST;
	else if (newest && by_force)
		newest->verdict = VERDICT_STOP;
	room->evicted_ms = room->now_ms;
}

static enum verdict by_time(const struct sleeper *site, uint64_t now_ms)
{
	if (!site->awake || site->busy)
		return VERDICT_NONE;
	if (now_ms >= site->until_ms)
		return VERDICT_REST;
	return site->worn && now_ms >= site->used_ms + PLAN_RENEW_MS ? VERDICT_RENEW : VERDICT_NONE;
}

void plan_decide(struct room *room, struct sleeper *site, size_t count)
{
	const uint64_t reserve = MAX(RESERVE_MIN_BYTES, room->total_bytes / RESERVE_DIVISOR);
	bool is_short = room->available_bytes < reserve;
	size_t awake = 0, starting = 0;

	for (struct sleeper *s = site; s < site + count; s++) {
		s->verdict = by_time(s, room->now_ms);
		awake += s->awake;
		starting += s->awake && room->now_ms < s->starting_until_ms;
	}
	for (struct sleeper *next = NULL; (next = next_to_wake(site, count)); awake++, starting++) {
		if (starting >= (next->wanted_ms ? STARTING_MAX : STARTING_FOR_TASKS))
			break;
		is_short = awake >= AWAKE_MAX ||
			   room->available_bytes < reserve + (starting + 1) * PLAN_SITE_BYTES;
		if (is_short && awake > 0)
			break;
		if (starting >= STARTING_MIN &&
		    room->available_bytes < reserve + (starting + 1) * APPLICATION_BYTES) {
			is_short = next->wanted_ms; /* a task can wait for its turn */
			break;
		}
		next->verdict = VERDICT_WAKE;
	}
	if (is_short && room->now_ms >= room->evicted_ms + PLAN_EVICT_MS)
		make_room(room, site, count, awake > 1 && room->available_bytes < reserve / 2);
}
