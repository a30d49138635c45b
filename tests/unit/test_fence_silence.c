/* The fencing machine with a disk that hangs. */
#include "src/cluster/lease.h"
#include "tests/unit/fence_node.h"

/* A pair whose link is up; this node's disk has not answered for a while. */
static void hang(struct fence *f)
{
	struct fence_facts silent = linked;
	silent.silent = true;
	pair(f);
	facts(f, 1000, silent);
	assert_int_equal(f->kept.state, FENCE_PAIRED);
	assert_true(sent(1, FENCE_SHOW)->flags & FENCE_SHOWS_SILENT);
}

static void a_disk_that_hangs_gives_way(void **state)
{
	(void)state;
	struct fence f;
	hang(&f);
	fence_step(&f, &time_passes, 2999, &out);
	assert_int_equal(f.kept.state, FENCE_PAIRED);
	assert_int_equal(fence_next_ms(&f), 3000);
	assert_false(fence_gives_way_by(&f, 2999));
	assert_true(fence_gives_way_by(&f, 3000));
	fence_step(&f, &time_passes, 3000, &out);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	assert_non_null(done(FENCE_CUT));
	assert_non_null(sent(2, FENCE_YIELD));
	assert_null(sent(2, FENCE_ASK));
	assert_true(sent(1, FENCE_SHOW)->flags & FENCE_SHOWS_WAY);
}

/* Its peer would wait for whatever is asked for between the loss and the reset. */
static void who_gives_way_lets_its_leases_run_out(void **state)
{
	(void)state;
	struct fence f;
	struct leases leases = {.timers = {.hold_ms = 800, .renew_ms = 250}};
	struct lease_event event;
	hang(&f);
	assert_false(fence_lease_event(&f, &leases, 2449, &event));
	assert_true(fence_lease_event(&f, &leases, 2450, &event));
	assert_int_equal(event.type, LEASE_PAUSE);
	assert_false(event.eligible);
	leases.pausing = true;
	fence_step(&f, &time_passes, 3000, &out);
	assert_true(fence_lease_event(&f, &leases, 3000, &event));
	assert_int_equal(event.type, LEASE_LAPSE);
	assert_false(event.eligible);
	leases.lapsing = true;
	f.kept.state = FENCE_LOST;
	assert_false(fence_lease_event(&f, &leases, 3100, &event));
}

/* Its peer has cut the link sooner than this node has hidden its addresses. */
static void who_gives_way_has_a_moment_to_let_its_leases_go(void **state)
{
	(void)state;
	struct fence f;
	struct fence_message won = message(FENCE_WON, 1);
	hang(&f);
	fence_step(&f, &time_passes, 3000, &out);
	hear_as(&f, 3100, 1, BOOT(1), &won);
	assert_null(done(FENCE_RESET));
	assert_true(fence_has_yielded(&f.kept));
	fence_step(&f, &time_passes, 3200, &out);
	assert_int_equal(fence_next_ms(&f), 3300);
	fence_step(&f, &time_passes, 3300, &out);
	assert_non_null(done(FENCE_RESET));
}

static void an_ordinary_stall_passes(void **state)
{
	(void)state;
	struct fence f;
	hang(&f);
	facts(&f, 2900, linked);
	assert_false(fence_gives_way_by(&f, 10000));
	fence_step(&f, &time_passes, 10000, &out);
	assert_int_equal(f.kept.state, FENCE_PAIRED);
}

/* Both machines have their disks from one cabinet, which stands still. */
static void two_disks_that_hang_part_nobody(void **state)
{
	(void)state;
	struct fence f;
	struct fence_message show = message(FENCE_SHOW, 1);
	hang(&f);
	show.state = FENCE_PAIRED;
	show.flags = FENCE_SHOWS_SILENT;
	hear_as(&f, 1100, 1, BOOT(1), &show);
	fence_step(&f, &time_passes, 20000, &out);
	assert_int_equal(f.kept.state, FENCE_PAIRED);
}

static void whose_peer_gives_way_asks_at_once(void **state)
{
	(void)state;
	struct fence f;
	struct fence_message show = message(FENCE_SHOW, 1);
	pair(&f);
	show.state = FENCE_CAMPAIGN;
	show.flags = FENCE_SHOWS_SILENT | FENCE_SHOWS_WAY;
	hear_as(&f, 1000, 1, BOOT(1), &show);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	assert_non_null(done(FENCE_CUT));
	assert_non_null(sent(2, FENCE_ASK));
}

/* The disk began to hang when it had the votes: the kernel does not cut the link. */
static void a_winner_that_cannot_act_gives_its_votes_back(void **state)
{
	(void)state;
	struct fence f;
	pair(&f);
	facts(&f, 1000, unlinked);
	vote(&f, 1011, 2);
	vote(&f, 1012, 3);
	assert_int_equal(f.kept.state, FENCE_CUTTING);
	fence_step(&f, &time_passes, 2011, &out);
	assert_int_equal(f.kept.state, FENCE_CUTTING);
	fence_step(&f, &time_passes, 2012, &out);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	assert_non_null(sent(2, FENCE_YIELD));
	facts(&f, 3000, cut);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
}

/* It was cut already: nothing would keep the winner from going on, and the healthy one would
 * restart for it. */
static void votes_that_come_late_are_nothing_to_a_disk_that_hangs(void **state)
{
	(void)state;
	struct fence f;
	struct fence_facts silent = cut;
	silent.silent = true;
	pair(&f);
	facts(&f, 1000, cut);
	vote(&f, 1011, 2);
	facts(&f, 1500, silent);
	vote(&f, 1600, 3);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	fence_step(&f, &time_passes, 3500, &out);
	assert_non_null(sent(2, FENCE_YIELD));
}

/* DRBD would take a disk that has missed much for current, because this one's is gone. */
static void who_has_no_disk_any_more_links_nobody(void **state)
{
	(void)state;
	struct fence f;
	struct fence_facts gone = {.connected = true, .writers = true, .diskless = true};
	start(&f, 0, NULL);
	peer_shows(&f, 5, BOOT(1), FENCE_BOOT);
	facts(&f, 10, cut);
	assert_non_null(done(FENCE_CONNECT));
	facts(&f, 20, gone);
	assert_non_null(done(FENCE_CUT));
	peer_shows(&f, 30, 777, FENCE_SOLO);
	assert_null(done(FENCE_CONNECT));

	/* In a pair both write to the disk that is left, until this node leaves. */
	pair(&f);
	facts(&f, 1000, gone);
	assert_int_equal(f.kept.state, FENCE_PAIRED);
	assert_null(done(FENCE_CUT));
	fence_step(&f, &(struct fence_event){.type = FENCE_AWAY, .alive = true}, 1010, &out);
	gone.writers = false;
	facts(&f, 1020, gone);
	assert_int_equal(done(FENCE_CUT)->how, FENCE_CONSENTS);
}

/* The other one says that it has yielded, too; as the second of the two, or not knowing of this. */
static void peer_yields(struct fence *f, uint64_t now, uint8_t flags)
{
	struct fence_message yield = message(FENCE_YIELD, 1);
	yield.flags = flags;
	hear_as(f, now, !f->self, BOOT(!f->self), &yield);
}

/* It was only busy, and the disk of the one that got the votes then hangs. */
static void what_both_have_given_up_is_the_first_ones(void **state)
{
	(void)state;
	struct fence f;
	pair(&f);
	facts(&f, 1000, unlinked);
	vote(&f, 1011, 2);
	vote(&f, 1012, 3);
	fence_step(&f, &time_passes, 2012, &out);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	assert_true(sent(1, FENCE_YIELD)->flags & FENCE_YIELDS_ABLE);
	facts(&f, 2500, cut);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	peer_yields(&f, 3000, FENCE_YIELDS_LAST);
	assert_int_equal(f.kept.state, FENCE_SOLO);
}

/* Before the link was cut as it was told. */
static void disk_falls_silent(struct fence *f, uint64_t now)
{
	struct fence_facts silent = unlinked;
	silent.known = silent.silent = true;
	fence_step(f, &(struct fence_event){.type = FENCE_FACTS, .facts = silent}, now, &out);
}

/* To hide its address and show it again would only keep it from cutting the link. */
static void whose_peer_has_yielded_serves_on_until_it_yields_itself(void **state)
{
	(void)state;
	struct fence f;
	pair(&f);
	facts(&f, 1000, unlinked);
	assert_false(fence_may_write(&f));
	peer_yields(&f, 1010, FENCE_YIELDS_ABLE);
	assert_int_equal(f.kept.state, FENCE_CUTTING);
	assert_true(fence_may_write(&f));
	disk_falls_silent(&f, 1500);
	fence_step(&f, &time_passes, 3500, &out);
	assert_non_null(sent(1, FENCE_YIELD));
	assert_false(fence_may_write(&f));
}

static void who_cannot_go_on_leaves_it_to_the_one_that_yielded_before(void **state)
{
	(void)state;
	struct fence f;
	pair(&f);
	facts(&f, 1000, unlinked);
	peer_yields(&f, 1010, FENCE_YIELDS_ABLE);
	assert_int_equal(f.kept.state, FENCE_CUTTING); /* nobody else wants the votes */
	disk_falls_silent(&f, 1500);
	fence_step(&f, &time_passes, 3499, &out);
	assert_int_equal(f.kept.state, FENCE_CUTTING);
	fence_step(&f, &time_passes, 3500, &out);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
	assert_true(sent(1, FENCE_YIELD)->flags & FENCE_YIELDS_LAST);
	/* That one has it now, whatever else is heard of it. */
	peer_yields(&f, 3600, FENCE_YIELDS_ABLE);
	facts(&f, 4000, cut);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
}

/* Neither knew of the other: one of them has it all the same. */
static void two_that_yield_at_once_leave_it_to_the_preferred_one(void **state)
{
	(void)state;
	struct fence f;
	struct fence_message proposal = message(FENCE_PROPOSE, 1),
			     commit = message(FENCE_COMMIT, 1);
	pair(&f);
	facts(&f, 1000, unlinked);
	vote(&f, 1011, 2);
	vote(&f, 1012, 3);
	fence_step(&f, &time_passes, 2012, &out);
	peer_yields(&f, 2013, FENCE_YIELDS_ABLE);
	assert_int_equal(f.kept.state, FENCE_CUTTING);

	start(&f, 1, NULL);
	facts(&f, 10, linked);
	hear_as(&f, 20, 0, BOOT(0), &proposal);
	hear_as(&f, 30, 0, BOOT(0), &commit);
	assert_int_equal(f.kept.state, FENCE_PAIRED);
	facts(&f, 1000, unlinked);
	fence_step(&f, &time_passes, 1300, &out);
	vote(&f, 1311, 2);
	vote(&f, 1312, 3);
	assert_int_equal(f.kept.state, FENCE_CUTTING);
	fence_step(&f, &time_passes, 2312, &out);
	peer_yields(&f, 2313, FENCE_YIELDS_ABLE);
	assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
}

/* The first data node lost a fifth of its frames and won the vote, and the healthy one was reset. */
static void a_node_that_loses_packets_lets_its_peer_ask_first(void **state)
{
	(void)state;
	struct fence f;
	struct fence_event link_lost = {.type = FENCE_FACTS, .facts = unlinked, .lossy = true};

	link_lost.facts.known = link_lost.facts.consistent = true;
	for (int peer_dies = 0; peer_dies < 2; peer_dies++) {
		pair(&f);
		link_lost.facts.order = f.kept.order;
		fence_step(&f, &link_lost, 1000, &out);
		assert_int_equal(f.kept.state, FENCE_CAMPAIGN);
		assert_null(sent(2, FENCE_ASK));
		fence_step(&f, &time_passes, 1899, &out);
		assert_null(sent(2, FENCE_ASK));
		fence_step(&f, peer_dies ? &peer_gone : &time_passes, peer_dies ? 1899 : 1900,
			   &out);
		assert_non_null(sent(2, FENCE_ASK));
	}
}

static void misses(struct fence *f, uint64_t now, uint32_t quarters)
{
	struct fence_facts lost = unlinked;

	lost.unreached = quarters;
	facts(f, now, lost);
}

static bool asks_at(struct fence *f, uint64_t now)
{
	fence_step(f, &time_passes, now, &out);
	return sent(2, FENCE_ASK) != NULL;
}

/* Its tunnel was blocked, and it won the vote: all sites were offline. */
static void a_node_asks_later_the_fewer_clients_it_reaches(void **state)
{
	(void)state;
	struct fence f;

	pair(&f);
	misses(&f, 1000, FENCE_UNREACHED_MOST);
	assert_null(sent(2, FENCE_ASK));
	misses(&f, 1500, 0);
	assert_non_null(sent(2, FENCE_ASK));

	pair(&f);
	misses(&f, 1000, 2);
	assert_false(asks_at(&f, 4999));
	assert_true(asks_at(&f, 5000));

	pair(&f);
	misses(&f, 1000, FENCE_UNREACHED_ALL);
	assert_false(asks_at(&f, 600000));
	misses(&f, 601000, 0);
	assert_false(asks_at(&f, 604999));
	assert_true(asks_at(&f, 605000));
}

static void a_node_without_a_rival_asks_whatever_it_reaches(void **state)
{
	(void)state;
	struct fence f;

	pair(&f);
	misses(&f, 1000, FENCE_UNREACHED_ALL);
	fence_step(&f, &peer_gone, 1100, &out);
	assert_non_null(sent(2, FENCE_ASK));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_that_loses_packets_lets_its_peer_ask_first),
		cmocka_unit_test(a_node_asks_later_the_fewer_clients_it_reaches),
		cmocka_unit_test(a_node_without_a_rival_asks_whatever_it_reaches),
		cmocka_unit_test(a_disk_that_hangs_gives_way),
		cmocka_unit_test(who_gives_way_lets_its_leases_run_out),
		cmocka_unit_test(who_gives_way_has_a_moment_to_let_its_leases_go),
		cmocka_unit_test(an_ordinary_stall_passes),
		cmocka_unit_test(two_disks_that_hang_part_nobody),
		cmocka_unit_test(whose_peer_gives_way_asks_at_once),
		cmocka_unit_test(a_winner_that_cannot_act_gives_its_votes_back),
		cmocka_unit_test(votes_that_come_late_are_nothing_to_a_disk_that_hangs),
		cmocka_unit_test(who_has_no_disk_any_more_links_nobody),
		cmocka_unit_test(what_both_have_given_up_is_the_first_ones),
		cmocka_unit_test(whose_peer_has_yielded_serves_on_until_it_yields_itself),
		cmocka_unit_test(who_cannot_go_on_leaves_it_to_the_one_that_yielded_before),
		cmocka_unit_test(two_that_yield_at_once_leave_it_to_the_preferred_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
