/* A survivor's lock recovery ran for seven minutes without an alarm, and its peer could not rejoin. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/storage/dlm/recovery.h"

#define LIMIT 12
#define NEVER 1000

#define SAMPLE(...) (&(struct recovery_sample){__VA_ARGS__})
#define MOUNTED	    .has_lockspace = true, .mounted = true

/* The number of equal samples that lead to this verdict, or to a worse one. */
static unsigned until(enum recovery_verdict verdict, bool second, const struct recovery_sample *now)
{
	struct recovery recovery = {.limit = LIMIT, .second = second};
	unsigned samples = 1;

	while (samples < NEVER && recovery_judge(&recovery, now) < verdict)
		samples++;
	return samples;
}

static void the_joining_node_resets_first_and_mounted_nodes_one_at_a_time(void **state)
{
	const struct recovery_sample *mounted = SAMPLE(MOUNTED, .locks_stopped = true);
	(void)state;

	assert_int_equal(until(RECOVERY_SLOW, true, mounted), 6);
	assert_int_equal(until(RECOVERY_STUCK, true, SAMPLE(.locks_stopped = true)), 12);
	assert_int_equal(until(RECOVERY_STUCK, false, mounted), 18);
	assert_int_equal(until(RECOVERY_STUCK, true, mounted), 24);
}

static void waiting_for_the_voters_or_the_disk_resets_nobody(void **state)
{
	(void)state;
	assert_int_equal(until(RECOVERY_SLOW, false, SAMPLE(MOUNTED, .disk_idle = true)), NEVER);
	assert_int_equal(until(RECOVERY_SLOW, false,
			       SAMPLE(MOUNTED, .locks_stopped = true, .suspended = true)),
			 NEVER);
	assert_int_equal(until(RECOVERY_SLOW, false, SAMPLE(MOUNTED, .replaying = true)), NEVER);
	assert_int_equal(
		until(RECOVERY_STUCK, false, SAMPLE(MOUNTED, .replaying = true, .disk_idle = true)),
		18);
	assert_int_equal(
		until(RECOVERY_STUCK, false, SAMPLE(.has_lockspace = true, .disk_idle = true)), 12);
}

static void a_busy_recovery_is_reported_as_soon_but_reset_later(void **state)
{
	const struct recovery_sample *busy = SAMPLE(.locks_stopped = true, .exchanging = true);
	(void)state;

	assert_int_equal(until(RECOVERY_SLOW, false, busy), 6);
	assert_int_equal(until(RECOVERY_STUCK, false, busy), 60);
}

static void short_recoveries_do_not_add_up(void **state)
{
	struct recovery recovery = {.limit = LIMIT};
	(void)state;

	for (int i = 0; i < NEVER; i++)
		assert_int_equal(
			recovery_judge(&recovery, SAMPLE(MOUNTED, .locks_stopped = i % 6 != 0)),
			RECOVERY_WELL);
}

static void a_node_that_stays_outside_is_reported_but_not_reset(void **state)
{
	(void)state;
	assert_int_equal(until(RECOVERY_OUTSIDE, false, SAMPLE(.should_mount = true)), 9);
	assert_int_equal(until(RECOVERY_SLOW, false, SAMPLE(.should_mount = true)), NEVER);
	assert_int_equal(until(RECOVERY_OUTSIDE, false, SAMPLE(.disk_idle = true)), NEVER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_joining_node_resets_first_and_mounted_nodes_one_at_a_time),
		cmocka_unit_test(waiting_for_the_voters_or_the_disk_resets_nobody),
		cmocka_unit_test(a_busy_recovery_is_reported_as_soon_but_reset_later),
		cmocka_unit_test(short_recoveries_do_not_add_up),
		cmocka_unit_test(a_node_that_stays_outside_is_reported_but_not_reset),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
