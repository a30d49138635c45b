/* Months of nights in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/operation/backup/interval.h"

#define DAY	 ((time_t)86400)
#define MIDNIGHT ((time_t)1798070400) /* 2026-12-24 */
#define HOUR	 ((time_t)3600)
#define SHOPS	 10
#define SITES	 300
#define BROKEN	 20 /* more than the proofs of one night */

static struct queue_entry entry[2 * (SITES + 1)];
static struct queue_entry *const proof = entry + SITES + 2;
static struct queue_entry interval[SITES];
static const struct queue queue = {.entry = entry,
				   .count = sizeof(entry) / sizeof(*entry),
				   .interval = interval,
				   .sites = SITES};

static int new_cluster(void **state)
{
	(void)state;
	for (size_t i = 0; i < queue.count; i++)
		entry[i] =
			(struct queue_entry){.job.kind = i <= SITES ? JOB_SAVES_SITE : JOB_PROVES,
					     .record.known = MIDNIGHT - DAY};
	entry[0].job.kind = JOB_SAVES_SETTINGS;
	entry[SITES + 1].job.kind = JOB_CHECKS;
	return 0;
}

/* Each job takes a minute. Returns the number of proofs. */
static size_t run_night(time_t night, size_t broken)
{
	size_t proofs = 0;

	for (time_t now = night; now < night + DAY; now += 60) {
		struct queue_entry *e = queue_next(&queue, now);
		if (!e)
			continue;
		assert_true(e >= proof || proofs == 0);
		proofs += e >= proof;
		e->record.begun = now;
		if (e >= proof && e < proof + broken) {
			e->record.failed = now;
			e->record.failures++;
		} else {
			e->record.good = now;
		}
	}
	return proofs;
}

static void each_site_is_proved_once_in_thirty_nights(void **state)
{
	(void)state;
	for (time_t day = 0; day < 60; day++)
		assert_int_equal(run_night(MIDNIGHT + day * DAY, 0), SITES / 30);
	for (size_t i = 0; i < SITES; i++)
		assert_true(proof[i].record.good >= MIDNIGHT + 30 * DAY);
}

static void sites_whose_proofs_fail_take_no_turn_from_the_others(void **state)
{
	(void)state;
	for (time_t day = 0; day < 30; day++)
		assert_in_range(run_night(MIDNIGHT + day * DAY, BROKEN), BROKEN,
				2 * BROKEN + SITES / 30);
	for (size_t i = BROKEN; i < SITES; i++)
		assert_true(proof[i].record.good);
}

static void shops_are_proved_each_week_and_take_no_turn_from_the_others(void **state)
{
	(void)state;
	for (size_t i = 0; i < SHOPS; i++)
		proof[i].job.every_s = HOUR;
	for (time_t day = 0; day < 22; day++)
		assert_int_equal(run_night(MIDNIGHT + day * DAY, 0),
				 SITES / 30 + (day % 7 ? 0 : SHOPS));
}

/* Of one shop, from its nightly backup on. */
static size_t tries_in_a_day(time_t took_s, bool fails, time_t nightly)
{
	struct record *r = &interval[0].record;
	size_t tries = 0;

	interval[0] = (struct queue_entry){.job = {.kind = JOB_SAVES_AGAIN, .every_s = HOUR}};
	entry[1].record.good = nightly;
	for (time_t now = MIDNIGHT; now < MIDNIGHT + DAY; now++) {
		if (!interval_next(&queue, now))
			continue;
		tries++;
		r->begun = now;
		now += took_s;
		if (fails)
			*r = (struct record){
				.begun = r->begun, .failed = now, .failures = r->failures + 1};
		else
			*r = (struct record){.begun = r->begun, .good = r->begun, .took_s = took_s};
	}
	return tries;
}

static void a_shop_is_saved_each_hour_but_for_at_most_a_quarter_of_the_time(void **state)
{
	(void)state;
	assert_int_equal(tries_in_a_day(600, false, MIDNIGHT), 23);
	assert_int_equal(tries_in_a_day(HOUR / 2, false, MIDNIGHT), 12);
	assert_int_equal(tries_in_a_day(HOUR, true, MIDNIGHT), 6);
	assert_int_equal(tries_in_a_day(0, true, MIDNIGHT), 26); /* three quick ones */
	assert_int_equal(tries_in_a_day(600, false, 0), 0);
	assert_int_equal(tries_in_a_day(600, false, MIDNIGHT + 365 * DAY), 24);
}

static void a_slow_shop_does_not_pass_another_one(void **state)
{
	struct queue_entry shop = {.job.every_s = HOUR, .record.took_s = 60};

	(void)state;
	assert_false(interval_may_pass(&shop, 299));
	assert_true(interval_may_pass(&shop, 300));
	shop.record = (struct record){.begun = MIDNIGHT, .failed = MIDNIGHT + HOUR, .failures = 1};
	assert_false(interval_may_pass(&shop, HOUR));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(each_site_is_proved_once_in_thirty_nights, new_cluster),
		cmocka_unit_test_setup(sites_whose_proofs_fail_take_no_turn_from_the_others,
				       new_cluster),
		cmocka_unit_test_setup(shops_are_proved_each_week_and_take_no_turn_from_the_others,
				       new_cluster),
		cmocka_unit_test(a_shop_is_saved_each_hour_but_for_at_most_a_quarter_of_the_time),
		cmocka_unit_test(a_slow_shop_does_not_pass_another_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
