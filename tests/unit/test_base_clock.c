#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/base/clock.h"

static uint64_t nanoseconds(clockid_t clock)
{
	struct timespec now;

	assert_int_equal(clock_gettime(clock, &now), 0);
	return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static void test_a_reading_lies_between_two_readings_of_the_same_clock(void **state)
{
	const clockid_t clocks[] = {CLOCK_MONOTONIC, CLOCK_BOOTTIME, CLOCK_REALTIME};

	(void)state;
	for (size_t i = 0; i < sizeof(clocks) / sizeof(clocks[0]); i++) {
		const uint64_t before = nanoseconds(clocks[i]);
		const uint64_t us = clock_now_us(clocks[i]), ms = clock_now_ms(clocks[i]);
		const uint64_t after = nanoseconds(clocks[i]);
		assert_in_range(us, before / 1000, after / 1000);
		assert_in_range(ms, before / 1000000, after / 1000000);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_reading_lies_between_two_readings_of_the_same_clock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
