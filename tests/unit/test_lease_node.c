/* Leases: the rules of one node by itself. It is node 0, and the voters are 0, 1, 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/lease_world.h"

static struct leases one;
static struct lease_actions done;
static const uint16_t three[3] = {0, 1, 2};
static struct lease_rule free_for_all = {.prefer = LEASE_NONE};

static void start(uint64_t now)
{
	struct lease_config config = {
		.timers = world_timers,
		.count = 1,
		.node_count = 4,
		.voter_count = 3,
		.self = 0,
		.voter = three,
		.voters_hash = HASH,
		.boot_id = 10,
		.rule = &free_for_all,
	};

	lease_init(&one, &config, now);
}

static bool is_held(uint64_t now)
{
	return one.lease[0].state == LEASE_HELD && now < one.lease[0].until_ms;
}

static void event(struct lease_event what, uint64_t now)
{
	lease_step(&one, &what, now, &done);
}

static void hear(uint16_t from, struct lease_message m, uint64_t now)
{
	m.voters = m.voters ? m.voters : HASH;
	event(
		(struct lease_event){
			.type = LEASE_RECEIVED, .from = from, .boot_id = 10u + from, .message = &m},
		now);
}

/* What was answered to node `to`; 0: nothing. */
static uint8_t answer(uint16_t to)
{
	for (size_t i = 0; i < done.count; i++)
		if (done.action[i].type == LEASE_SEND && done.action[i].to == to &&
		    (done.action[i].message.kind == LEASE_GRANT ||
		     done.action[i].message.kind == LEASE_REFUSE))
			return done.action[i].message.kind;
	return 0;
}

#define ASK_OF(s) ((struct lease_message){.kind = LEASE_ASK, .about = LEASE_NONE, .stamp = (s)})
#define RELEASE_OF(s, heir) \
	((struct lease_message){.kind = LEASE_RELEASE, .about = (heir), .stamp = (s)})
#define TAGGED(s) ((uint64_t)(s) << 24 | 10) /* of node 0's life, which is 10 */
#define GRANT_OF(s) \
	((struct lease_message){.kind = LEASE_GRANT, .about = LEASE_NONE, .stamp = TAGGED(s)})

static void a_voters_word(void **state)
{
	(void)state;
	start(1000);
	hear(1, ASK_OF(50), 1999); /* deaf */
	assert_int_equal(answer(1), LEASE_REFUSE);
	assert_int_equal(done.action[0].message.wait_ms, 1);
	assert_int_equal(done.action[0].message.about, LEASE_NONE);
	hear(1, ASK_OF(51), 2000);
	assert_int_equal(answer(1), LEASE_GRANT);
	assert_int_equal(done.action[0].message.stamp, 51);
	hear(2, ASK_OF(7), 2500);
	assert_int_equal(answer(2), LEASE_REFUSE);
	assert_int_equal(done.action[0].message.about, 1);
	assert_int_equal(done.action[0].message.wait_ms, 500);
	hear(1, ASK_OF(300), 2600); /* renewed */
	assert_int_equal(answer(1), LEASE_GRANT);
	hear(2, ASK_OF(8), 3599);
	assert_int_equal(answer(2), LEASE_REFUSE);
	hear(2, ASK_OF(9), 3600);
	assert_int_equal(answer(2), LEASE_GRANT);
}

static void renumber(const uint16_t *place, uint16_t origin, uint64_t now)
{
	static struct leases before;

	before = one;
	start(now);
	lease_keep_grants(&one, &before, place, &origin);
}

static bool grants(uint16_t to, uint64_t now)
{
	const struct lease_message ask = {
		.kind = LEASE_ASK, .about = LEASE_NONE, .stamp = now, .voters = HASH};

	event(
		(struct lease_event){
			.type = LEASE_RECEIVED, .from = to, .boot_id = 7, .message = &ask},
		now);
	return answer(to) == LEASE_GRANT;
}

static void a_new_cluster_file_neither_ends_nor_forgets_a_grant(void **state)
{
	const uint16_t swapped[] = {0, 2, 1, 3}, removed[] = {0, 1, LEASE_NONE, 2};

	(void)state;
	start(1000);
	renumber(swapped, 0, 1500);
	assert_false(grants(1, 1999));
	assert_true(grants(1, 2000));
	renumber(swapped, 0, 2100);
	assert_false(grants(1, 2100));
	assert_true(grants(2, 2100));
	renumber(removed, 0, 2200);
	assert_false(grants(2, 3099));
	assert_true(grants(2, 3100));
	renumber(swapped, LEASE_NONE, 3200);
	assert_false(grants(3, 4199));
	assert_true(grants(3, 4200));
}

static void another_life_of_the_same_node(void **state)
{
	struct lease_message m = ASK_OF(51);

	(void)state;
	start(1000);
	hear(1, m, 2000);
	m.voters = HASH;
	event((struct lease_event){.type = LEASE_RECEIVED, .from = 1, .boot_id = 99, .message = &m},
	      2999);
	assert_int_equal(answer(1), LEASE_REFUSE);
	event((struct lease_event){.type = LEASE_RECEIVED, .from = 1, .boot_id = 99, .message = &m},
	      3000);
	assert_int_equal(answer(1), LEASE_GRANT);
}

static void packets_that_overtake(void **state)
{
	(void)state;
	start(1000);
	hear(1, ASK_OF(50), 2000);
	hear(1, ASK_OF(400), 2350);
	hear(1, RELEASE_OF(50, LEASE_NONE), 2360); /* of the first question; the second stands */
	hear(2, ASK_OF(1), 2370);
	assert_int_equal(answer(2), LEASE_REFUSE);
	hear(1, RELEASE_OF(400, LEASE_NONE), 2380);
	hear(1, ASK_OF(390), 2390); /* late, and taken back already */
	assert_int_equal(answer(1), 0);
	hear(2, ASK_OF(2), 2400);
	assert_int_equal(answer(2), LEASE_GRANT);
	hear(1, RELEASE_OF(400, LEASE_NONE), 2410); /* twice */
	hear(1, ASK_OF(500), 2420);
	assert_int_equal(answer(1), LEASE_REFUSE);
	/* Of one who holds nothing. */
	hear(3, RELEASE_OF(900, 3), 2430);
	hear(3, ASK_OF(901), 2440);
	assert_int_equal(answer(3), LEASE_REFUSE);
}

static void kept_for_the_heir(void **state)
{
	(void)state;
	start(1000);
	hear(1, ASK_OF(50), 2000);
	hear(1, RELEASE_OF(50, 2), 2100);
	hear(3, ASK_OF(1), 2110);
	assert_int_equal(answer(3), LEASE_REFUSE);
	assert_int_equal(done.action[0].message.about, 2);
	hear(2, ASK_OF(1), 2260);
	assert_int_equal(answer(2), LEASE_GRANT);
	start(1000);
	hear(1, ASK_OF(50), 2000);
	hear(1, RELEASE_OF(50, 2), 2100);
	hear(1, RELEASE_OF(50, 2), 2250); /* repeated: the time is not */
	hear(3, ASK_OF(1), 2499);
	assert_int_equal(answer(3), LEASE_REFUSE);
	hear(3, ASK_OF(1), 2500); /* it does not come */
	assert_int_equal(answer(3), LEASE_GRANT);
}

static void what_is_not_heard(void **state)
{
	struct lease_message m = ASK_OF(5);

	(void)state;
	start(1000);
	m.voters = HASH + 1;
	hear(1, m, 3000);
	assert_int_equal(done.count, 0);
	m = ASK_OF(5);
	m.lease = 1;
	hear(1, m, 3000);
	assert_int_equal(done.count, 0);
	m = ASK_OF(5);
	m.about = 4;
	hear(1, m, 3000);
	assert_int_equal(done.count, 0);
	hear(0, ASK_OF(5), 3000);
	assert_int_equal(done.count, 0);
	hear(4, ASK_OF(5), 3000);
	assert_int_equal(done.count, 0);
	for (unsigned kind = 0; kind < 256; kind++) {
		m = (struct lease_message){.kind = (uint8_t)kind, .state = 200, .about = 3};
		hear(3, m, 3000);
	}
	assert_int_equal(one.lease[0].node[3].state, LEASE_UNABLE);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .lease = 1}, 3000);
	event((struct lease_event){.type = LEASE_MOVE_HERE, .lease = 1}, 3000);
	event((struct lease_event){.type = LEASE_MOVE_HERE, .to = 4}, 3000);
	event((struct lease_event){.type = LEASE_MEMBER, .from = 4, .alive = true}, 3000);
	assert_int_equal(done.count, 0);
}

/* A node of another role may ask and claim what it likes. */
static void one_that_may_not_hold_it(void **state)
{
	struct lease_rule rule = free_for_all;

	(void)state;
	rule.able[0] = 1u << 0 | 1u << 2;
	start(1000);
	one.lease[0].rule = rule;
	hear(1, ASK_OF(1), 2000);
	assert_int_equal(answer(1), 0);
	hear(1,
	     (struct lease_message){.kind = LEASE_STATE, .state = LEASE_HELD, .about = LEASE_NONE},
	     2000);
	assert_int_equal(one.lease[0].holder, LEASE_NONE);
	hear(2, ASK_OF(1), 2001);
	assert_int_equal(answer(2), LEASE_GRANT);
}

static const struct lease_action *change(void)
{
	for (size_t i = 0; i < done.count; i++)
		if (done.action[i].type == LEASE_CHANGED)
			return &done.action[i];
	return NULL;
}

static void becomes_holder(uint64_t now)
{
	start(now - 2000);
	event((struct lease_event){.type = LEASE_MEMBER, .from = 1, .alive = true, .boot_id = 11},
	      now - 1000);
	event((struct lease_event){.type = LEASE_MEMBER, .from = 2, .alive = true, .boot_id = 12},
	      now - 1000);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, now);
	assert_null(change());
	hear(1, GRANT_OF(now), now + 7);
	assert_non_null(change());
	assert_true(change()->held);
	assert_int_equal(change()->until_ms, now + 800); /* from the sending */
}

/* Who takes it is told whether the last holder had let go in order, just before. */
static void what_the_last_holder_left(void **state)
{
	const struct lease_message let_go = {.kind = LEASE_RELEASE,
					     .about = 0,
					     .stamp = TAGGED(4000)},
				   held = {.kind = LEASE_STATE,
					   .state = LEASE_HELD,
					   .about = LEASE_NONE};

	(void)state;
	static const struct {
		int line;
		bool was_held, released, again;
		uint64_t later_ms;
		bool vacated;
	} rows[] = {
		{__LINE__, false, false, false, 5, false},   /* nobody had it */
		{__LINE__, true, false, false, 3000, false}, /* it was silent for long */
		{__LINE__, true, true, false, 5, true},
		{__LINE__, true, true, false, 998, true},
		{__LINE__, true, true, false, 999, false}, /* who knows what was since */
		{__LINE__, false, true, false, 5, false},  /* it took back a question only */
		{__LINE__, true, true, true, 5, false},	   /* but has it once more, and 2 errs */
	};
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		uint64_t now = 4000 + rows[i].later_ms;
		start(2000);
		if (rows[i].was_held)
			hear(1, held, 3990);
		if (rows[i].released)
			hear(1, let_go, 4000);
		if (rows[i].again)
			hear(1, held, 4001);
		event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, now);
		if (rows[i].again)
			hear(2, let_go, now);
		else if (one.lease[0].state == LEASE_READY)
			event((struct lease_event){.type = LEASE_TIME}, now += 1000);
		hear(1, GRANT_OF(now), now + 1);
		if (!change() || !change()->held || change()->vacated != rows[i].vacated)
			fail_msg("row of line %d", rows[i].line);
		/* The same with each renewal. */
		event((struct lease_event){.type = LEASE_TIME}, now + 250);
		hear(1, GRANT_OF(now + 250), now + 255);
		assert_non_null(change());
		assert_int_equal(change()->vacated, rows[i].vacated);
	}
}

static void counted_from_the_sending(void **state)
{
	(void)state;
	becomes_holder(5000);
	event((struct lease_event){.type = LEASE_ELIGIBLE,
				   .eligible = true,
				   .in_use = true,
				   .seen = change()->serial},
	      5010);
	assert_true(is_held(5799));
	assert_false(is_held(5800));
	event((struct lease_event){.type = LEASE_TIME}, 5250);
	hear(2, GRANT_OF(5250), 5260); /* with its own */
	assert_int_equal(change()->until_ms, 6050);
	/* The newest question that a majority said yes to counts, not the newest yes. */
	event((struct lease_event){.type = LEASE_TIME}, 5500);
	hear(1, GRANT_OF(5250), 5510);
	assert_null(change());
	assert_true(is_held(6049));
	assert_false(is_held(6050));
	/* Void: a question that was never asked, or an answer to one before. */
	hear(1, GRANT_OF(9000), 5520);
	assert_null(change());
	struct lease_message old_life = GRANT_OF(5500);
	old_life.stamp++;
	hear(1, old_life, 5530);
	assert_null(change());
	event((struct lease_event){.type = LEASE_TIME}, 6049);
	assert_null(change());
	event((struct lease_event){.type = LEASE_TIME}, 6050);
	assert_false(change()->held);
}

static void late_wake_up(void **state)
{
	(void)state;
	becomes_holder(5000);
	hear(1, GRANT_OF(5000), 9000);
	assert_int_equal(done.action[0].type, LEASE_CHANGED);
	assert_false(done.action[0].held);
	assert_int_not_equal(one.lease[0].state, LEASE_HELD);
}

/* Nothing is let go before who acts has heard of it. */
static void lets_go_when_all_know(void **state)
{
	uint32_t held, leaving;

	(void)state;
	becomes_holder(5000);
	held = change()->serial;
	hear(1,
	     (struct lease_message){.kind = LEASE_STATE, .state = LEASE_READY, .about = LEASE_NONE},
	     5010);
	event((struct lease_event){.type = LEASE_DRAIN}, 5020);
	leaving = change()->serial;
	assert_false(change()->held);
	assert_int_not_equal(held, leaving);
	/* Sent before that was heard. */
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true, .seen = held}, 5030);
	assert_int_equal(one.lease[0].state, LEASE_LEAVING);
	event(
		(struct lease_event){
			.type = LEASE_ELIGIBLE, .eligible = true, .in_use = true, .seen = leaving},
		5040);
	assert_int_equal(one.lease[0].state, LEASE_LEAVING);
	/* Older still, out of turn. */
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, 5045);
	assert_int_equal(one.lease[0].state, LEASE_LEAVING);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true, .seen = leaving},
	      5050);
	assert_int_equal(one.lease[0].state, LEASE_UNABLE);
	assert_int_equal(done.action[0].message.kind, LEASE_RELEASE);
	assert_int_equal(done.action[0].message.about, 1);
	/* Answers that come now are void. */
	hear(1, GRANT_OF(5000), 5060);
	hear(2, GRANT_OF(5000), 5060);
	assert_null(change());
}

/* The lease ran out, for the machine stood still, and is had again before its services have ended: that
 * they cannot serve was said of the time between. */
static void had_again_before_that_was_known(void **state)
{
	uint64_t now = 5801;

	(void)state;
	becomes_holder(5000);
	event((struct lease_event){.type = LEASE_TIME}, now);
	assert_false(change()->held);
	const uint32_t lost = change()->serial;
	while (one.lease[0].state != LEASE_ASKING && now < 7000)
		event((struct lease_event){.type = LEASE_TIME}, ++now);
	hear(1, GRANT_OF(now), now + 5);
	assert_true(change()->held);
	const uint32_t again = change()->serial;
	event((struct lease_event){.type = LEASE_ELIGIBLE, .in_use = true, .seen = lost}, now + 6);
	assert_true(is_held(now + 6));
	assert_null(change());
	event((struct lease_event){.type = LEASE_ELIGIBLE, .in_use = true, .seen = again}, now + 7);
	assert_int_equal(one.lease[0].state, LEASE_LEAVING);
}

/* A process that replaces another one of the same life: answers to the first one's questions. */
static void answers_to_an_earlier_process(void **state)
{
	(void)state;
	start(5000);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true, .in_use = true}, 5001);
	assert_int_equal(one.lease[0].state, LEASE_ASKING);
	hear(1, GRANT_OF(4990), 5002);
	hear(2, GRANT_OF(4990), 5003);
	assert_null(change());
	/* And what the first one was granted is not taken back while it may be relied upon. */
	struct lease_message no = {
		.kind = LEASE_REFUSE, .about = 3, .wait_ms = 500, .stamp = TAGGED(5001)};
	hear(1, no, 5004);
	hear(2, no, 5005);
	for (size_t i = 0; i < done.count; i++)
		assert_int_not_equal(done.action[i].message.kind, LEASE_RELEASE);
	assert_int_equal(one.lease[0].state, LEASE_READY);
	start(5000);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, 5001);
	hear(1, no, 5004);
	hear(2, no, 5005);
	assert_int_equal(one.lease[0].state, LEASE_READY);
	for (size_t i = 0; i < done.count; i++)
		assert_int_not_equal(done.action[i].message.kind, LEASE_RELEASE);
}

/* A majority says that another one has it: this node's clock must have stood still. */
static void refused_while_it_holds(void **state)
{
	struct lease_message no = {
		.kind = LEASE_REFUSE, .about = 3, .wait_ms = 900, .stamp = TAGGED(5250)};

	(void)state;
	becomes_holder(5000);
	hear(2, GRANT_OF(5000), 5010);
	event((struct lease_event){.type = LEASE_TIME}, 5250);
	hear(1, no, 5260); /* one alone, with 0 and 2 for us */
	assert_true(is_held(5270));
	no.about = LEASE_NONE; /* it has restarted: what it promised it still keeps */
	hear(2, no, 5265);
	assert_true(is_held(5270));
	no.about = 3;
	hear(2, no, 5270);
	assert_non_null(change());
	assert_false(change()->held);
	assert_false(is_held(5271));
}

static unsigned questions(void)
{
	unsigned count = 0;

	for (size_t i = 0; i < done.count; i++)
		count += done.action[i].type == LEASE_SEND &&
			 done.action[i].message.kind == LEASE_ASK;
	return count;
}

/* Another one says that it holds it, too. */
static void two_who_believe_to_hold_it(void **state)
{
	(void)state;
	becomes_holder(5000);
	hear(2,
	     (struct lease_message){.kind = LEASE_STATE, .state = LEASE_HELD, .about = LEASE_NONE},
	     5100);
	assert_int_equal(questions(), 2);
	assert_true(is_held(5100));
}

/* The word that it is free has reached the heir first: it asks again at once. */
static void an_heir_in_a_hurry(void **state)
{
	struct lease_message no = {.kind = LEASE_REFUSE, .about = 1, .wait_ms = 900};

	(void)state;
	start(3000);
	hear(1,
	     (struct lease_message){.kind = LEASE_STATE, .state = LEASE_HELD, .about = LEASE_NONE},
	     4900);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, 5000);
	assert_int_equal(questions(), 0);
	hear(1, RELEASE_OF(1, 0), 5010);
	assert_int_equal(questions(), 2);
	no.stamp = TAGGED(5010);
	hear(1, no, 5012);
	hear(2, no, 5012);
	assert_int_equal(one.lease[0].state, LEASE_ASKING);
	assert_in_range(lease_next_ms(&one), 5013, 5020);
	event((struct lease_event){.type = LEASE_TIME}, 5020);
	assert_int_equal(questions(), 2);
}

static void member(uint16_t from, bool alive, uint64_t boot_id, uint64_t now)
{
	event(
		(struct lease_event){
			.type = LEASE_MEMBER, .from = from, .alive = alive, .boot_id = boot_id},
		now);
}

/* Its machine lost power, and nobody else could take it: operators were told for ever that the dead
 * one holds it. */
static void a_holder_that_is_dead(void **state)
{
	const struct lease_message held = {
		.kind = LEASE_STATE, .state = LEASE_HELD, .about = LEASE_NONE};

	(void)state;
	start(1000);
	member(1, true, 11, 2000);
	hear(1, held, 3000);
	member(1, false, 11, 3700);
	assert_int_equal(one.lease[0].holder, 1); /* as long as it may, for all we know */
	assert_int_equal(lease_next_ms(&one), 4000);
	event((struct lease_event){.type = LEASE_TIME}, 4000);
	assert_int_equal(one.lease[0].holder, LEASE_NONE);
	/* Silent, but alive: it may be its way to us alone. */
	member(1, true, 11, 5000);
	hear(1, held, 5000);
	event((struct lease_event){.type = LEASE_TIME}, 9000);
	assert_int_equal(one.lease[0].holder, 1);
	/* It is back before it was missed, and has forgotten; its time is not over. */
	hear(1, held, 10000);
	member(1, true, 99, 10100);
	assert_int_equal(one.lease[0].holder, LEASE_NONE);
	assert_int_equal(one.lease[0].holder_until_ms, 11000);
}

/* The voters name a dead one, whose time is over: there was nothing to wait for, and yet the next
 * wake-up was due at once. */
static void refused_for_one_that_is_dead(void **state)
{
	struct lease_message no = {.kind = LEASE_REFUSE, .about = 3, .stamp = TAGGED(5000)};

	(void)state;
	start(3000);
	event((struct lease_event){.type = LEASE_ELIGIBLE, .eligible = true}, 4000);
	hear(1, RELEASE_OF(1, 0), 5000); /* as the heir it does not take no for an answer */
	hear(1, no, 5001);
	hear(2, no, 5001);
	/* Refusals that have run out are as no answer: it asks three times. */
	for (uint64_t ms = 5500; ms <= 6500; ms += 500) {
		assert_int_equal(one.lease[0].state, LEASE_ASKING);
		event((struct lease_event){.type = LEASE_TIME}, ms);
	}
	assert_int_equal(one.lease[0].state, LEASE_READY);
	assert_int_equal(one.lease[0].holder, LEASE_NONE);
	assert_true(lease_next_ms(&one) > 6500);
}

static unsigned requests(uint16_t to)
{
	unsigned count = 0;

	for (size_t i = 0; i < done.count; i++)
		count += done.action[i].type == LEASE_SEND && done.action[i].to == to &&
			 done.action[i].message.kind == LEASE_MOVE &&
			 done.action[i].message.about == 2;
	return count;
}

/* The one packet with an operator's request was lost, and he was told to wait in vain. */
static void a_request_is_repeated(void **state)
{
	struct lease_message held = {.kind = LEASE_STATE, .state = LEASE_HELD, .about = LEASE_NONE};
	const struct lease_event time = {.type = LEASE_TIME},
				 move = {.type = LEASE_MOVE_HERE, .to = 2};

	(void)state;
	start(1000);
	member(1, true, 11, 2000);
	member(2, true, 12, 2000);
	hear(1, held, 3000);
	event(move, 3100);
	assert_int_equal(requests(1), 1);
	assert_int_equal(lease_next_ms(&one), 3300);
	event(time, 3299);
	assert_int_equal(requests(1), 0);
	event(time, 3300);
	assert_int_equal(requests(1), 1);
	hear(2, held, 3400); /* it was heard */
	event(time, 3500);
	assert_int_equal(requests(1) + requests(2), 0);
	assert_true(lease_next_ms(&one) > 100000);
	/* One that does not obey is not asked for ever. */
	hear(1, held, 5000);
	event(move, 5000);
	event(time, 7999);
	assert_int_equal(requests(1), 1);
	event(time, 8200);
	assert_int_equal(requests(1), 0);
	assert_true(lease_next_ms(&one) > 100000);
}

static void names(void **state)
{
	(void)state;
	assert_string_equal(lease_state_name(LEASE_UNABLE), "unable");
	assert_string_equal(lease_state_name(LEASE_LEAVING), "leaving");
	assert_string_equal(lease_state_name(5), "?");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_voters_word),
		cmocka_unit_test(a_new_cluster_file_neither_ends_nor_forgets_a_grant),
		cmocka_unit_test(another_life_of_the_same_node),
		cmocka_unit_test(packets_that_overtake),
		cmocka_unit_test(kept_for_the_heir),
		cmocka_unit_test(what_is_not_heard),
		cmocka_unit_test(one_that_may_not_hold_it),
		cmocka_unit_test(what_the_last_holder_left),
		cmocka_unit_test(counted_from_the_sending),
		cmocka_unit_test(late_wake_up),
		cmocka_unit_test(lets_go_when_all_know),
		cmocka_unit_test(had_again_before_that_was_known),
		cmocka_unit_test(answers_to_an_earlier_process),
		cmocka_unit_test(refused_while_it_holds),
		cmocka_unit_test(two_who_believe_to_hold_it),
		cmocka_unit_test(an_heir_in_a_hurry),
		cmocka_unit_test(a_holder_that_is_dead),
		cmocka_unit_test(refused_for_one_that_is_dead),
		cmocka_unit_test(a_request_is_repeated),
		cmocka_unit_test(names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
