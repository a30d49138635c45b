/* Months of nights in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/operation/backup/queue.h"

#define DAY	 ((time_t)86400)
#define MIDNIGHT ((time_t)1798070400) /* 2026-12-24 */
#define SITES	 300
#define BROKEN	 20 /* more than the proofs of one night */

static struct queue_entry entry[2 * (SITES + 1)];
static struct queue_entry *const proof = entry + SITES + 2;
static const struct queue queue = {.entry = entry, .count = sizeof(entry) / sizeof(*entry)};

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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(each_site_is_proved_once_in_thirty_nights, new_cluster),
		cmocka_unit_test_setup(sites_whose_proofs_fail_take_no_turn_from_the_others,
				       new_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
