/* Which sites wake, rest and are stopped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/php/wake/plan.h"
#include "src/config/config.h"

#define NOW_MS 100000
#define SITES  3

#define WANTED(since) {.wanted_ms = (since)}
#define ASLEEP(used)  {.asleep = true, .used_ms = (used)}
#define AWAKE(woke, used) \
	{.awake = true, .changed_ms = (woke), .used_ms = (used), .until_ms = NOW_MS + 1}

/* On a node of 1 GiB, whose reserve is 128 MiB. A letter for each site. */
static const char *verdicts_with(enum swap_state swap, uint64_t available_mib,
				 struct sleeper site[SITES])
{
	static char text[SITES + 1];
	struct room room = {.now_ms = NOW_MS,
			    .available_bytes = available_mib << 20,
			    .total_bytes = 1 << 30,
			    .swap = swap};

	plan_decide(&room, site, SITES);
	for (size_t i = 0; i < SITES; i++)
		text[i] = "-WRSNZ"[site[i].verdict];
	return text;
}

static const char *verdicts(uint64_t available_mib, struct sleeper site[SITES])
{
	return verdicts_with(SWAP_NONE, available_mib, site);
}

static void a_site_sleeps_after_its_time_and_rests_after_a_day(void **state)
{
	struct sleeper site[] = {{.awake = true}, ASLEEP(1), ASLEEP(2)};
	struct room room = {
		.now_ms = PLAN_SLEEP_MS + 1, .available_bytes = 500 << 20, .total_bytes = 1 << 30};

	(void)state;
	assert_string_equal(verdicts_with(SWAP_HAS_ROOM, 500, site), "Z--");
	assert_string_equal(verdicts_with(SWAP_FULL, 500, site), "RR-");
	plan_decide(&room, site, SITES);
	assert_true(site[1].verdict == VERDICT_REST && site[2].verdict == VERDICT_NONE);
}

static void a_sleeper_wakes_only_into_room_that_another_site_makes(void **state)
{
	struct sleeper site[] = {AWAKE(1, 20), ASLEEP(1), {.asleep = true, .wanted_ms = 30}};

	(void)state;
	assert_string_equal(verdicts_with(SWAP_HAS_ROOM, 500, site), "--W");
	assert_string_equal(verdicts_with(SWAP_HAS_ROOM, 130, site), "Z--");
	assert_string_equal(verdicts_with(SWAP_FULL, 130, site), "-R-");
	assert_string_equal(verdicts_with(SWAP_HAS_ROOM, 60, site), "-R-");
	site[0].busy = true;
	assert_string_equal(verdicts_with(SWAP_HAS_ROOM, 130, site), "-R-");
}

static void sleepers_make_room_for_a_site_beyond_the_maximum(void **state)
{
	static struct sleeper site[AWAKE_MAX + 1];
	struct room room = {.now_ms = NOW_MS,
			    .available_bytes = 500 << 20,
			    .total_bytes = 1 << 30,
			    .swap = SWAP_HAS_ROOM};

	(void)state;
	for (size_t i = 0; i < AWAKE_MAX; i++)
		site[i] = (struct sleeper)ASLEEP(i);
	site[AWAKE_MAX].wanted_ms = 1;
	plan_decide(&room, site, AWAKE_MAX + 1);
	assert_true(site[0].verdict == VERDICT_REST && site[AWAKE_MAX].verdict == VERDICT_NONE);
}

/* Each site has 48 MiB while it is awake, and 12 asleep. Its page takes one round. */
static void a_crawler_costs_each_site_one_wake_and_one_sleep(void **state)
{
	enum { COUNT = 100, NODE_MIB = 2048, PASSES = 3 };
	static struct sleeper site[COUNT];
	struct room room = {.total_bytes = (uint64_t)NODE_MIB << 20, .swap = SWAP_HAS_ROOM};
	unsigned count[VERDICT_SLEEP + 1] = {0};

	(void)state;
	for (size_t served = 0; served < (size_t)PASSES * COUNT;) {
		uint64_t free_mib = NODE_MIB;
		room.now_ms += PLAN_EVICT_MS;
		for (size_t i = 0; i < COUNT; i++)
			free_mib -= site[i].awake ? 48 : site[i].asleep * 12U;
		assert_in_range(free_mib, NODE_MIB / 16, NODE_MIB);
		assert_true(room.now_ms < (uint64_t)PASSES * COUNT * 3 * PLAN_EVICT_MS);
		room.available_bytes = free_mib << 20;
		struct sleeper *wanted = &site[served % COUNT];
		wanted->wanted_ms = wanted->used_ms = room.now_ms;
		wanted->until_ms = room.now_ms + PLAN_SLEEP_MS;
		plan_decide(&room, site, COUNT);
		for (struct sleeper *s = site; s < site + COUNT; s++) {
			count[s->verdict]++;
			s->awake = s->verdict ? s->verdict == VERDICT_WAKE : s->awake;
			s->asleep = s->verdict ? s->verdict == VERDICT_SLEEP : s->asleep;
		}
		served += wanted->awake;
		wanted->wanted_ms = 0;
	}
	assert_int_equal(count[VERDICT_REST] + count[VERDICT_STOP], 0);
	assert_in_range(count[VERDICT_SLEEP], COUNT, count[VERDICT_WAKE]);
	assert_in_range(count[VERDICT_WAKE], COUNT, PASSES * COUNT);
}

static void a_site_rests_after_its_time_unless_it_is_busy(void **state)
{
	struct sleeper site[] = {AWAKE(1, 1), {.awake = true}, {.awake = true, .busy = true}};

	(void)state;
	assert_string_equal(verdicts(500, site), "-R-");
}

static void a_used_site_gets_new_workers_after_an_idle_minute(void **state)
{
	struct sleeper site[] = {AWAKE(1, NOW_MS - PLAN_RENEW_MS),
				 AWAKE(1, NOW_MS - PLAN_RENEW_MS + 1), AWAKE(1, 1)};

	(void)state;
	site[0].worn = site[1].worn = true;
	assert_string_equal(verdicts(500, site), "N--");
}

static void the_last_room_goes_to_the_client_that_came_first(void **state)
{
	struct sleeper site[] = {{.task_due = true}, WANTED(9), WANTED(8)};

	(void)state;
	assert_string_equal(verdicts(500, site), "WWW");
	assert_string_equal(verdicts(250, site), "-WW");
	assert_string_equal(verdicts(150, site), "--W");
}

static void an_unused_site_makes_room(void **state)
{
	struct sleeper site[] = {AWAKE(1, 20), AWAKE(2, 10), WANTED(30)};

	(void)state;
	assert_string_equal(verdicts(130, site), "-R-");
}

/* On a full node, two sites with slow first pages kept all others waiting. */
static void an_unused_site_makes_room_for_a_third_start(void **state)
{
	struct sleeper site[] = {AWAKE(1, 10), WANTED(30), WANTED(31), WANTED(32)};
	struct room room = {.now_ms = NOW_MS, .available_bytes = 200 << 20, .total_bytes = 1 << 30};

	(void)state;
	plan_decide(&room, site, 4);
	assert_int_equal(site[3].verdict, VERDICT_NONE);
	assert_int_equal(site[0].verdict, VERDICT_REST);
}

static void sites_in_use_stay_until_half_of_the_reserve_is_gone(void **state)
{
	struct sleeper site[] = {AWAKE(2, NOW_MS), AWAKE(1, NOW_MS), WANTED(30)};

	(void)state;
	assert_string_equal(verdicts(65, site), "---");
	assert_string_equal(verdicts(63, site), "S--");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_site_rests_after_its_time_unless_it_is_busy),
		cmocka_unit_test(a_used_site_gets_new_workers_after_an_idle_minute),
		cmocka_unit_test(a_site_sleeps_after_its_time_and_rests_after_a_day),
		cmocka_unit_test(a_sleeper_wakes_only_into_room_that_another_site_makes),
		cmocka_unit_test(sleepers_make_room_for_a_site_beyond_the_maximum),
		cmocka_unit_test(a_crawler_costs_each_site_one_wake_and_one_sleep),
		cmocka_unit_test(the_last_room_goes_to_the_client_that_came_first),
		cmocka_unit_test(an_unused_site_makes_room),
		cmocka_unit_test(an_unused_site_makes_room_for_a_third_start),
		cmocka_unit_test(sites_in_use_stay_until_half_of_the_reserve_is_gone),
	};

	return cmocka_run_group_tests_name("wake plan", tests, NULL, NULL);
}
