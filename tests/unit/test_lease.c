/* Leases: stories in a small simulated cluster. The rules of one node by itself: test_lease_node.c
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/lease_world.h"

static struct world *settled(size_t nodes, size_t voters)
{
	struct world *w = world_make(1, nodes, voters, 1);

	for (size_t i = 0; i < nodes; i++) {
		world_boot(w, i);
		world_ready(w, i, 0, true);
	}
	world_run(w, 2000);
	return w;
}

static void end(struct world *w)
{
	if (w->failed)
		fail_msg("%s", w->failure);
	world_free(w);
}

static void operator_moves(struct world *w, size_t at, uint16_t to)
{
	step(w, at, (struct lease_event){.type = LEASE_MOVE_HERE, .to = to});
}

static void drain(struct world *w, size_t i, bool drained)
{
	step(w, i, (struct lease_event){.type = LEASE_DRAIN, .eligible = !drained});
}

static void voters_that_start_are_deaf_first(void **state)
{
	struct world *w = world_make(1, 3, 3, 1);

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		world_boot(w, i);
		world_ready(w, i, 0, true);
	}
	uint64_t first = until_held(w, 0, -1, 5000);
	assert_in_range(first, 1000, 1200);
	assert_int_equal(holder_of(w, 0), 0); /* the preferred one */
	end(w);
}

static void takeover_after_a_crash(void **state)
{
	uint64_t worst = 0;

	(void)state;
	for (unsigned seed = 1; seed <= 100; seed++) {
		struct world *w = settled(5, 5);
		w->random = seed;
		world_run(w, dice(w, 250));
		assert_int_equal(holder_of(w, 0), 0);
		world_kill(w, 0);
		uint64_t gap = until_held(w, 0, -1, 5000);
		worst = gap > worst ? gap : worst;
		assert_true(gap >= 700);
		end(w);
	}
	/* The promise of the voters, another candidate's turn, packets and starting. */
	assert_in_range(worst, 900, 1150);
}

static void preferred_is_there_again_and_waits(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_kill(w, 0);
	world_run(w, 3000);
	int other = holder_of(w, 0);
	assert_true(other > 0);
	world_boot(w, 0);
	world_ready(w, 0, 0, true);
	world_run(w, 20000);
	assert_int_equal(holder_of(w, 0), other);
	end(w);
}

static void failback_after_its_time(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	for (size_t i = 0; i < 3; i++)
		w->node[i].leases.lease[0].rule.failback_ms = 4000;
	w->rule[0].failback_ms = 4000;
	world_ready(w, 0, 0, false);
	world_run(w, 1000);
	assert_true(holder_of(w, 0) > 0);
	world_ready(w, 0, 0, true);
	uint64_t back = until_held(w, 0, 0, 10000);
	assert_in_range(back, 3900, 4400);
	end(w);
}

static void move_within_a_tenth_of_a_second(void **state)
{
	(void)state;
	for (unsigned seed = 1; seed <= 50; seed++) {
		struct world *w = settled(4, 3);
		w->random = seed;
		world_run(w, dice(w, 300));
		operator_moves(w, 1, 3); /* asked elsewhere: it is passed on to the holder */
		while (holder_of(w, 0) == 0 && world_one(w, UINT64_MAX))
			;
		uint64_t gap = until_held(w, 0, 3, 1000);
		assert_in_range(gap, 0, 40);
		world_run(w, 5000);
		assert_int_equal(holder_of(w, 0), 3);
		end(w);
	}
}

/* Answers take longer than the heir's first patience, as they do where machines are busy: its questions
 * must not make them busier. */
static void a_move_among_slow_machines_is_no_storm(void **state)
{
	(void)state;
	for (unsigned seed = 1; seed <= 50; seed++) {
		struct world *w = settled(5, 5);
		w->random = seed;
		w->delay_us = 10 * MS;
		world_run(w, dice(w, 300));
		const uint64_t before = w->packets;
		operator_moves(w, 0, 3);
		world_run(w, 600);
		assert_int_equal(holder_of(w, 0), 3);
		assert_in_range(w->packets - before, 0, 130);
		end(w);
	}
}

/* One moves by hand what would come back by itself: it stays where it was put. */
static void moved_by_hand_it_stays(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	for (size_t i = 0; i < 3; i++)
		w->node[i].leases.lease[0].rule.failback_ms = 1000;
	operator_moves(w, 0, 2);
	world_run(w, 10000);
	assert_int_equal(holder_of(w, 0), 2);
	end(w);
}

/* The node that was asked repeats an order until it is obeyed. That must not undo the next order. */
static void moved_there_and_back_at_once(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	operator_moves(w, 1, 1);
	world_run(w, 60);
	assert_int_equal(holder_of(w, 0), 1);
	operator_moves(w, 1, 0);
	world_run(w, 3000);
	assert_int_equal(holder_of(w, 0), 0);
	end(w);
}

static void move_to_one_that_is_not_ready(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_ready(w, 2, 0, false);
	world_run(w, 100);
	unsigned starts = w->node[0].actor[0].starts;
	operator_moves(w, 0, 2);
	world_run(w, 3000);
	assert_int_equal(holder_of(w, 0), 0);
	assert_int_equal(w->node[0].actor[0].starts, starts);
	end(w);
}

static void a_drained_node_gives_it_away(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	drain(w, 0, true);
	uint64_t gap = until_held(w, 0, 1, 1000) < 1000 ? 0 : until_held(w, 0, 2, 1000);
	assert_in_range(gap, 0, 60);
	drain(w, 1, true);
	drain(w, 2, true);
	world_run(w, 1000);
	assert_int_equal(holder_of(w, 0), -1);
	drain(w, 2, false);
	world_run(w, 1000);
	assert_int_equal(holder_of(w, 0), 2);
	end(w);
}

/* What it needs is gone, and nobody else is ready: it lets go all the same. */
static void not_ready_any_more(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_ready(w, 1, 0, false);
	world_ready(w, 2, 0, false);
	world_run(w, 100);
	world_ready(w, 0, 0, false);
	world_run(w, 200);
	assert_int_equal(holder_of(w, 0), -1);
	assert_int_equal(w->node[0].leases.lease[0].state, LEASE_UNABLE);
	world_ready(w, 1, 0, true);
	assert_in_range(until_held(w, 0, 1, 1000), 0, 100);
	end(w);
}

/* The services under it take their time to stop: nobody else has it meanwhile. */
static void slow_to_stop(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	w->stop_us = 0;
	drain(w, 0, true);
	struct node *n = &w->node[0];
	n->channel_us[1] = w->now_us + 3000 * MS; /* its word that it is at rest comes late */
	world_run(w, 2900);
	assert_int_equal(n->leases.lease[0].state, LEASE_LEAVING);
	assert_int_equal(holder_of(w, 0), -1);
	world_run(w, 300);
	assert_true(holder_of(w, 0) > 0);
	end(w);
}

/* Its server waits for a disk that hangs, and the machine will be reset for that: the others need
 * not wait for either. When the disk is well again in time, it takes part as before. */
static void who_is_given_up_renews_nothing(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	w->node[0].channel_us[1] = w->now_us + 60000 * MS; /* never says that it is at rest */
	step(w, 0, (struct lease_event){.type = LEASE_LAPSE, .eligible = false});
	world_run(w, 1400);
	assert_true(holder_of(w, 0) > 0);
	step(w, 0, (struct lease_event){.type = LEASE_LAPSE, .eligible = true});
	world_run(w, 1000);
	assert_int_equal(w->node[0].leases.lease[0].state, LEASE_READY);
	end(w);
}

/* Its disk is silent, and may answer yet: then nothing has happened. If not, the others have waited
 * for most of its time already. */
static void who_may_have_to_give_way_spends_its_time_before(void **state)
{
	struct world *w = settled(3, 3);
	const struct lease_event pause = {.type = LEASE_PAUSE, .eligible = false};

	(void)state;
	const uint32_t serial = w->node[0].leases.lease[0].serial;
	for (unsigned i = 0; i < 5; i++) {
		step(w, 0, pause);
		world_run(w, lease_left_ms(&w->timers) - 20);
		assert_int_equal(holder_of(w, 0), 0);
		step(w, 0, (struct lease_event){.type = LEASE_PAUSE, .eligible = true});
		world_run(w, 300 + 70 * i);
	}
	assert_int_equal(w->node[0].leases.lease[0].serial, serial);
	step(w, 0, pause);
	world_run(w, lease_left_ms(&w->timers) - 20);
	step(w, 0, (struct lease_event){.type = LEASE_LAPSE, .eligible = false});
	/* Who has given way pauses no more. That it is leaving made the others count anew. */
	step(w, 0, (struct lease_event){.type = LEASE_PAUSE, .eligible = true});
	world_kill(w, 0);
	assert_in_range(until_held(w, 0, -1, 5000), 0, 600);
	end(w);
}

/* Others count a holder's time from its last word: one that renews nothing says no more. */
static void who_is_given_up_is_not_waited_for_when_it_dies(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	w->node[0].channel_us[1] = w->now_us + 60000 * MS;
	step(w, 0, (struct lease_event){.type = LEASE_LAPSE, .eligible = false});
	world_run(w, 400);
	world_kill(w, 0);
	assert_in_range(until_held(w, 0, -1, 5000), 0, 700);
	end(w);
}

/* On a busy host some voters hear the last question later than the heir hears the last word, and refuse
 * him for some milliseconds more. He had waited for the vote of the dead one then, and backed off. */
static void a_refusal_for_a_moment_costs_that_moment(void **state)
{
	uint64_t worst = 0;

	(void)state;
	for (unsigned seed = 1; seed <= 200; seed++) {
		struct world *w = world_make(seed, 5, 5, 1);
		for (size_t i = 0; i < 5; i++) {
			world_boot(w, i);
			world_ready(w, i, 0, i < 2);
		}
		world_run(w, 2000 + dice(w, 250));
		const uint32_t usual_us = w->delay_us;
		w->delay_us = 60 * MS;
		step(w, 0, (struct lease_event){.type = LEASE_PAUSE, .eligible = false});
		w->delay_us = usual_us;
		world_kill(w, 0);
		const uint64_t gap = until_held(w, 0, 1, 5000);
		worst = gap > worst ? gap : worst;
		end(w);
	}
	assert_in_range(worst, 1000, 1200);
}

static void without_a_majority_nobody(void **state)
{
	struct world *w = settled(5, 5);

	(void)state;
	for (size_t i = 0; i < 2; i++)
		for (size_t k = 2; k < 5; k++)
			w->cut[i][k] = w->cut[k][i] = true;
	world_run(w, 790);
	world_run(w, 600);
	assert_true(holder_of(w, 0) >= 2); /* the larger part goes on */
	for (size_t k = 3; k < 5; k++)
		w->cut[2][k] = w->cut[k][2] = w->cut[3][k] = w->cut[k][3] = true;
	w->cut[3][3] = w->cut[4][4] = false;
	world_run(w, 3000);
	assert_int_equal(holder_of(w, 0), -1);
	memset(w->cut, 0, sizeof(w->cut));
	assert_in_range(until_held(w, 0, -1, 5000), 0, 2600);
	end(w);
}

/* It hears nobody, but is heard; then the other way round. */
static void one_way_cuts(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	w->cut[1][0] = w->cut[2][0] = true;
	world_run(w, 3000);
	int holder = holder_of(w, 0);
	assert_true(holder > 0);
	w->cut[1][0] = w->cut[2][0] = false;
	w->cut[holder][0] = w->cut[holder][3 - holder] = true;
	world_run(w, 3000);
	assert_true(holder_of(w, 0) >= 0 && holder_of(w, 0) != holder);
	end(w);
}

static void a_node_that_hung_wakes_up(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_pause(w, 0, false);
	world_run(w, 3000);
	assert_true(holder_of(w, 0) > 0);
	world_resume(w, 0);
	world_run(w, 5000);
	assert_true(holder_of(w, 0) > 0);
	assert_false(w->node[0].actor[0].acting);
	end(w);
}

/* Its clock stood still with it: it learns from the others that it holds nothing any more. */
static void a_frozen_clock(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_pause(w, 0, true);
	world_run(w, 5000);
	assert_true(holder_of(w, 0) > 0);
	world_resume(w, 0);
	world_run(w, 260);
	assert_false(w->node[0].actor[0].acting);
	assert_int_equal(w->node[0].leases.lease[0].state, LEASE_READY);
	end(w);
}

static void two_voters_restart(void **state)
{
	struct world *w = settled(5, 3);

	(void)state;
	world_process(w, 1);
	world_process(w, 2);
	world_run(w, 5000);
	assert_true(holder_of(w, 0) >= 0);
	end(w);
}

/* The holder's process alone: whoever acts goes on, and nobody else gets it. */
static void the_holders_process_restarts(void **state)
{
	struct world *w = settled(5, 5);

	(void)state;
	unsigned starts = w->node[0].actor[0].starts;
	world_process(w, 0);
	for (unsigned ms = 0; ms < 3000; ms += 10) {
		world_run(w, 10);
		assert_int_equal(holder_of(w, 0), 0);
	}
	assert_int_equal(w->node[0].actor[0].starts, starts);
	end(w);
}

/* The preferred node is there, but starts a little later than the others. */
static void cold_start_waits_for_the_preferred(void **state)
{
	struct world *w = world_make(1, 3, 3, 1);

	(void)state;
	for (size_t i = 0; i < 3; i++)
		world_boot(w, i);
	world_ready(w, 1, 0, true);
	world_ready(w, 2, 0, true);
	world_run(w, 3000);
	assert_int_equal(holder_of(w, 0), -1);
	world_ready(w, 0, 0, true);
	assert_in_range(until_held(w, 0, 0, 1000), 0, 50);
	end(w);

	w = world_make(1, 3, 3, 1); /* it never gets ready */
	for (size_t i = 0; i < 3; i++)
		world_boot(w, i);
	world_ready(w, 1, 0, true);
	assert_in_range(until_held(w, 0, 1, 10000), 4900, 5300);
	end(w);
}

/* It loses it again and again: the others are trusted more for a while. */
static void a_node_that_flaps(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	for (size_t i = 0; i < 3; i++)
		w->node[i].leases.lease[0].rule.failback_ms = 200;
	for (unsigned n = 0; n < 6; n++) {
		world_ready(w, 0, 0, false);
		world_run(w, 100);
		world_ready(w, 0, 0, true);
		world_run(w, n < 2 ? 1000 : 60);
		/* The third loss is one too many. */
		if (n < 2)
			assert_int_equal(holder_of(w, 0), 0);
		if (n >= 2)
			break;
	}
	assert_true(holder_of(w, 0) > 0);
	world_run(w, 500);
	assert_true(holder_of(w, 0) > 0);
	world_run(w, 1500);
	assert_int_equal(holder_of(w, 0), 0);
	/* Nobody else is there: then it is better than none. */
	world_ready(w, 0, 0, false);
	world_run(w, 100);
	world_ready(w, 1, 0, false);
	world_ready(w, 2, 0, false);
	world_run(w, 100);
	world_ready(w, 0, 0, true);
	assert_in_range(until_held(w, 0, 0, 1000), 0, 200);
	end(w);
}

/* The more often, the longer: until then the others come first, though it is the preferred one. */
static void a_node_that_flaps_comes_last(void **state)
{
	struct world *w = settled(3, 3);
	uint64_t back = 0;

	(void)state;
	for (size_t i = 0; i < 3; i++)
		w->node[i].leases.lease[0].rule.failback_ms = 200;
	for (unsigned n = 0; n < 6; n++) {
		world_ready(w, 0, 0, false);
		world_run(w, 100);
		world_ready(w, 0, 0, true);
		if (n < 5)
			back = until_held(w, 0, 0, 20000);
	}
	assert_in_range(back, 4200, 4800);
	int holder = holder_of(w, 0);
	world_kill(w, (size_t)holder);
	world_run(w, 2000);
	assert_int_equal(holder_of(w, 0), 3 - holder);
	end(w);
}

/* Who starts is told what the others are, also if nothing changes. */
static void a_newcomer_is_told(void **state)
{
	struct world *w = settled(3, 3);

	(void)state;
	world_kill(w, 2);
	world_run(w, 2000);
	world_boot(w, 2);
	world_run(w, 320);
	assert_int_equal(w->node[2].leases.lease[0].node[0].state, LEASE_HELD);
	assert_int_equal(w->node[2].leases.lease[0].node[1].state, LEASE_READY);
	end(w);
}

/* The gossip process of a node that has no part in the lease starts anew. Nobody notices: it lives
 * on as the same node. Operators on it ask all the same who could hold the lease. */
static void a_process_that_starts_anew_is_told(void **state)
{
	struct world *w = world_make(1, 3, 3, 1);
	struct leases *asked = &w->node[2].leases;

	(void)state;
	for (size_t i = 0; i < 3; i++)
		world_boot(w, i);
	world_ready(w, 0, 0, true);
	world_ready(w, 1, 0, true);
	world_run(w, 5000);
	world_process(w, 2);
	world_run(w, 5000);
	assert_int_equal(lease_node_state(asked, 0, 0, asked->now_ms), LEASE_HELD);
	assert_int_equal(lease_node_state(asked, 0, 1, asked->now_ms), LEASE_READY);
	w->cut[1][2] = true; /* that it is unable now gets lost */
	world_ready(w, 1, 0, false);
	world_run(w, 10000);
	assert_int_equal(lease_node_state(asked, 0, 1, asked->now_ms), LEASE_UNABLE);
	end(w);
}

static void the_word_that_it_is_free_gets_lost(void **state)
{
	(void)state;
	for (unsigned seed = 1; seed <= 50; seed++) {
		struct world *w = settled(5, 5);
		w->random = seed;
		w->loss_permille = 300;
		operator_moves(w, 0, 4);
		while (holder_of(w, 0) == 0 && world_one(w, UINT64_MAX))
			;
		assert_in_range(until_held(w, 0, -1, 3000), 0, 1600);
		end(w);
	}
}

/* They share packets then, and wake each voter once. */
static void leases_of_one_node_are_renewed_together(void **state)
{
	struct world *w = world_make(1, 3, 3, 2);
	const struct lease *lease = w->node[0].leases.lease;

	(void)state;
	w->rule[1].prefer = 0;
	for (size_t i = 0; i < 3; i++)
		world_boot(w, i);
	world_ready(w, 0, 0, true);
	world_run(w, 2111);
	world_ready(w, 0, 1, true);
	world_run(w, 2000);
	assert_int_equal(holder_of(w, 0), 0);
	assert_int_equal(holder_of(w, 1), 0);
	assert_int_equal(lease[0].stamp_ms, lease[1].stamp_ms);
	assert_int_equal(lease[0].tell_due_ms, lease[1].tell_due_ms);
	end(w);
}

static void quiet_without_need(void **state)
{
	struct world *w = world_make(1, 5, 5, 1);

	(void)state;
	for (size_t i = 0; i < 5; i++)
		world_boot(w, i);
	world_run(w, 10000);
	assert_int_equal(w->packets, 0); /* nobody is ready */
	for (size_t i = 0; i < 5; i++)
		world_ready(w, i, 0, true);
	world_run(w, 3000);
	uint64_t before = w->packets;
	world_run(w, 10000);
	/* Each second: the holder asks four voters four times, is answered, and tells four others;
	 * who is ready tells now and then. */
	assert_in_range(w->packets - before, 400, 600);
	end(w);

	w = world_make(1, 3, 3, 0);
	for (size_t i = 0; i < 3; i++)
		world_boot(w, i);
	world_run(w, 10000);
	assert_int_equal(w->packets, 0);
	assert_true(lease_next_ms(&w->node[0].leases) == UINT64_MAX);
	end(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(voters_that_start_are_deaf_first),
		cmocka_unit_test(takeover_after_a_crash),
		cmocka_unit_test(preferred_is_there_again_and_waits),
		cmocka_unit_test(failback_after_its_time),
		cmocka_unit_test(move_within_a_tenth_of_a_second),
		cmocka_unit_test(a_move_among_slow_machines_is_no_storm),
		cmocka_unit_test(moved_by_hand_it_stays),
		cmocka_unit_test(moved_there_and_back_at_once),
		cmocka_unit_test(move_to_one_that_is_not_ready),
		cmocka_unit_test(a_drained_node_gives_it_away),
		cmocka_unit_test(not_ready_any_more),
		cmocka_unit_test(slow_to_stop),
		cmocka_unit_test(who_is_given_up_renews_nothing),
		cmocka_unit_test(who_may_have_to_give_way_spends_its_time_before),
		cmocka_unit_test(who_is_given_up_is_not_waited_for_when_it_dies),
		cmocka_unit_test(a_refusal_for_a_moment_costs_that_moment),
		cmocka_unit_test(without_a_majority_nobody),
		cmocka_unit_test(one_way_cuts),
		cmocka_unit_test(a_node_that_hung_wakes_up),
		cmocka_unit_test(a_frozen_clock),
		cmocka_unit_test(two_voters_restart),
		cmocka_unit_test(the_holders_process_restarts),
		cmocka_unit_test(cold_start_waits_for_the_preferred),
		cmocka_unit_test(a_node_that_flaps),
		cmocka_unit_test(a_node_that_flaps_comes_last),
		cmocka_unit_test(a_newcomer_is_told),
		cmocka_unit_test(a_process_that_starts_anew_is_told),
		cmocka_unit_test(the_word_that_it_is_free_gets_lost),
		cmocka_unit_test(leases_of_one_node_are_renewed_together),
		cmocka_unit_test(quiet_without_need),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
