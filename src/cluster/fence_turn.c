/* When a data node asks for votes: rules 8 and 18. None of this is part of safety. */
#include "src/cluster/fence_step.h"

#define LOSSY_TURNS    3u /* the peer may notice the lost link later */
#define RELINK_PERIODS 2u /* of reach_ms: for a handshake of the tunnel, and then one of DRBD */

static bool has_rival(const struct fence *f)
{
	return !fence_peer_over(f) && !f->peer_dead && !fence_peer_gives_way(f);
}

uint32_t fence_courtesy_ms(const struct fence_stepping *s)
{
	return (s->f->side + (s->lossy ? LOSSY_TURNS : 0)) * s->f->timers.courtesy_ms;
}

void fence_take_turn(struct fence_stepping *s, uint32_t after_ms)
{
	struct fence *f = s->f;

	f->turn_ms = f->ask_due_ms = s->now + (has_rival(f) ? after_ms + fence_courtesy_ms(s) : 0);
}

void fence_on_reach(struct fence_stepping *s, uint32_t unreached_before)
{
	const struct fence *f = s->f;

	if (unreached_before == FENCE_UNREACHED_ALL && f->facts.unreached != FENCE_UNREACHED_ALL &&
	    !f->peer_yielded)
		fence_take_turn(s, RELINK_PERIODS * f->timers.reach_ms);
}

uint64_t fence_ask_ms(const struct fence *f)
{
	const uint32_t unreached = has_rival(f) && !f->peer_yielded ? f->facts.unreached : 0;
	const uint64_t turn_ms = f->turn_ms + (uint64_t)unreached * f->timers.reach_ms;

	if (f->kept.state != FENCE_CAMPAIGN || f->kept.yielded || !f->facts.up_to_date ||
	    f->facts.silent || unreached == FENCE_UNREACHED_ALL)
		return UINT64_MAX;
	return unreached != 0 && turn_ms > f->ask_due_ms ? turn_ms : f->ask_due_ms;
}
