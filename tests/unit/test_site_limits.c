/* Which counters of the kernel put a site into the alarm, and when it leaves it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "services/php/limits/mount_usage.h"
#include "services/php/limits/usage.h"
#include "src/worker/alarms.h"

#define STEP_MS 5000

static struct usage usage;
static struct usage_sample sample;

static int setup(void **state)
{
	(void)state;
	sample = (struct usage_sample){
		.at_ms = 1, .memory_max_bytes = 64 << 20, .processes_max = 512};
	usage = (struct usage){.last = sample};
	return 0;
}

/* The alarm after that time on two processors, of which the site used `cpu_pct` of one. */
static const char *after(uint64_t ms, uint64_t cpu_pct)
{
	for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
		sample.at_ms += STEP_MS;
		sample.cpu_us += cpu_pct * 10 * STEP_MS;
		usage_update(&usage, &sample, 2);
	}
	usage_add_alarms(&usage, "a.example");
	alarms_raise(false);
	return alarms_summary();
}

static void an_alarm_outlasts_the_error_but_not_the_limit(void **state)
{
	(void)state;
	sample.out_of_memory = sample.refused_forks = 1;
	assert_string_equal(after(USAGE_ALARM_MS, 0),
			    "site-limit: a.example ran out of its 64 MiB (key total-memory); "
			    "a.example ran out of its 512 processes (key processes)");
	assert_string_equal(after(STEP_MS, 0), "");
	sample.out_of_memory++;
	assert_string_not_equal(after(STEP_MS, 0), "");
	sample.memory_max_bytes *= 2;
	sample.refused_forks = 0; /* the restart made a new cgroup */
	assert_string_equal(after(STEP_MS, 0), "");
}

static void a_full_page_cache_is_no_alarm_until_it_thrashes(void **state)
{
	(void)state;
	sample.memory_reclaims = 1000;
	assert_string_equal(after(STEP_MS, 0), "");
	sample.reread_bytes += 64 << 20; /* the whole machine is short: not this site's limit */
	assert_string_equal(after(STEP_MS, 0), "");
	sample.memory_reclaims++;
	sample.reread_bytes += 64 << 20;
	assert_string_not_equal(after(STEP_MS, 0), "");
}

/* Whether a kill is due after one more reading, before which the site reloaded code at its limit. */
static bool stuck_after(uint64_t user_pct)
{
	sample.user_us += user_pct * 10 * STEP_MS;
	sample.memory_reclaims++;
	sample.major_faults++;
	sample.reread_bytes += 1 << 20;
	after(STEP_MS, 100);
	return usage_is_stuck(&usage);
}

static void a_site_that_only_reloads_its_code_is_killed_once(void **state)
{
	(void)state;
	assert_false(stuck_after(3));
	assert_false(stuck_after(50));
	assert_false(stuck_after(3));
	assert_string_equal(after(0, 0), "");
	assert_true(stuck_after(3));
	assert_string_equal(after(0, 0),
			    "site-limit: a.example ran out of its 64 MiB (key total-memory)");
	assert_false(stuck_after(3));
}

static void a_site_that_is_slow_for_another_reason_is_not_killed(void **state)
{
	/* The machine is short, not the site. It reads files, not code. It reads new code. */
	uint64_t *const constant[] = {&sample.memory_reclaims, &sample.major_faults,
				      &sample.reread_bytes};
	const uint64_t step[] = {1, 1, 1 << 20};

	(void)state;
	assert_false(stuck_after(50));
	for (size_t i = 0; i < 3; i++)
		for (int times = 0; times < 3; times++) {
			*constant[i] -= step[i];
			assert_false(stuck_after(3));
		}
	for (int times = 0; times < 3; times++) {
		sample.out_of_memory++; /* the kernel is killing already */
		assert_false(stuck_after(3));
	}
	sample.cached_bytes = 32 << 20; /* its memory is full of files */
	for (int times = 0; times < 3; times++)
		assert_false(stuck_after(3));
}

static void only_long_computing_is_an_alarm(void **state)
{
	(void)state;
	assert_string_equal(after(USAGE_ALARM_MS, 100), "");
	assert_string_equal(after(USAGE_BUSY_MS - STEP_MS, 195), "");
	assert_string_equal(after(STEP_MS, 195),
			    "site-limit: a.example keeps all processors busy (key cpu)");
	assert_string_equal(after(STEP_MS, 10), "");
	sample.cpu_max_pct = 50;
	assert_string_equal(after(USAGE_BUSY_MS, 49),
			    "site-limit: a.example uses all its 50% of a processor (key cpu)");
}

static void an_alarm_about_open_files_ends_with_a_new_limit(void **state)
{
	(void)state;
	sample.meters_max.most[METER_FILES] = 256;
	assert_string_equal(after(STEP_MS, 0), "");
	sample.meters.refused[METER_FILES] = 1;
	assert_string_equal(after(USAGE_ALARM_MS, 0),
			    "site-limit: a.example ran out of its 256 open files (key open-files)");
	assert_string_equal(after(STEP_MS, 0), "");
	sample.meters.refused[METER_FILES]++;
	assert_string_not_equal(after(STEP_MS, 0), "");
	sample.meters_max.most[METER_FILES] = 1000;
	assert_string_equal(after(STEP_MS, 0), "");
}

static const char *after_requests(uint64_t ms, uint64_t at_once)
{
	const char *text = "";

	for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
		sample.waited_ms += at_once * STEP_MS;
		text = after(STEP_MS, 0);
	}
	return text;
}

/* After a takeover, the whole wait of each site's requests is counted in one reading. */
static void only_many_requests_for_a_long_time_are_an_alarm(void **state)
{
	(void)state;
	assert_string_equal(after_requests(STEP_MS, 1000), "");
	assert_string_equal(after_requests(2 * USAGE_BUSY_MS, USAGE_REQUESTS - 1), "");
	assert_string_equal(after_requests(USAGE_BUSY_MS, USAGE_REQUESTS),
			    "site-limit: a.example keeps 16 or more requests at its file server, "
			    "and is throttled beside other sites");
	/* The throttle itself lowers its requests. That must not end it. */
	assert_string_not_equal(after_requests(4 * USAGE_BUSY_MS, USAGE_REQUESTS / 4), "");
	sample.waited_ms = 0; /* it was remounted */
	assert_string_equal(after_requests(USAGE_THROTTLE_MS, 0), "");
}

static void a_site_is_charged_only_for_its_own_mount(void **state)
{
	char requests[] =
		"device 10.0.0.1:/a.example mounted on /srv/a.example with fstype nfs4\n"
		"\tevents:\t1 2 3 4 5 6 7 8 9\n"
		"\tbytes:\t1 2 3 4 500 600 7 8\n"
		"\tRPC iostats version: 1.1  p/v: 100003/4 (nfs)\n"
		"\txprt:\ttcp 1 2 3 4 5 6 7 8 9\n"
		"\t        READ: 1 2 3 4 5 6 70 8 9\n"
		"\tOPEN_DOWNGRADE: 1 2 3 4 5 6 700 8 9\n"
		"device 10.0.0.1:/a.example.org mounted on /srv/a.example.org with fstype nfs4\n"
		"\t        READ: 1 2 3 4 5 6 7000 8 9\n";
	struct mount_usage mount[] = {{.site = "a.example"}, {.site = "b.example"}};
	FILE *table = fmemopen(requests, strlen(requests), "r");

	(void)state;
	mount_usage_read(table, mount, 2);
	fclose(table);
	assert_int_equal(mount[0].bytes, 1100);
	assert_int_equal(mount[0].waited_ms, 770);
	assert_true(mount[0].found && !mount[1].found);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(an_alarm_outlasts_the_error_but_not_the_limit, setup),
		cmocka_unit_test_setup(a_full_page_cache_is_no_alarm_until_it_thrashes, setup),
		cmocka_unit_test_setup(a_site_that_only_reloads_its_code_is_killed_once, setup),
		cmocka_unit_test_setup(a_site_that_is_slow_for_another_reason_is_not_killed, setup),
		cmocka_unit_test_setup(only_long_computing_is_an_alarm, setup),
		cmocka_unit_test_setup(an_alarm_about_open_files_ends_with_a_new_limit, setup),
		cmocka_unit_test_setup(only_many_requests_for_a_long_time_are_an_alarm, setup),
		cmocka_unit_test(a_site_is_charged_only_for_its_own_mount),
	};

	return cmocka_run_group_tests_name("site limits", tests, NULL, NULL);
}
