/* The hardware watchdog, with a driver of the test's own: one that cannot be stopped is fed on,
 * also where the configuration has none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <linux/watchdog.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct {
	bool nowayout, stopped;
	int seconds, fed;
} driver;

/* ioctl(2) */
static long ask_driver(long call, int fd, unsigned long request, int *value)
{
	(void)call;
	(void)fd;
	switch (request) {
	case WDIOC_SETTIMEOUT:
		driver.seconds = *value;
		return 0;
	case WDIOC_GETTIMEOUT:
		*value = driver.seconds;
		return 0;
	case WDIOC_KEEPALIVE:
		driver.fed++;
		return 0;
	case WDIOC_SETOPTIONS:
		assert_int_equal(*value, WDIOS_DISABLECARD);
		driver.stopped = !driver.nowayout;
		errno = EBUSY;
		return driver.nowayout ? -1 : 0;
	default:
		errno = ENOTTY;
		return -1;
	}
}

#define syscall ask_driver
#include "src/machine/watchdog.c"
#undef syscall

static void a_profile_without_a_watchdog_stops_it_or_feeds_it_on(void **state)
{
	char path[] = "/tmp/test-watchdog-XXXXXX";
	const struct watchdog_def wanted = {.device = path, .timeout_ms = 30000}, none = {0};
	(void)state;

	close(mkstemp(path));
	watchdog_open(&wanted);
	assert_int_equal(watchdog_timeout_ms(), 30000);
	watchdog_take(&none);
	assert_true(driver.stopped);
	assert_int_equal(watchdog_timeout_ms(), 0);

	/* Closed, it would reset the machine after 30 s, again and again. */
	driver.nowayout = true;
	watchdog_open(&wanted);
	watchdog_take(&none);
	assert_int_equal(watchdog_timeout_ms(), 30000);
	const int fed = driver.fed;
	watchdog_feed();
	assert_int_equal(driver.fed, fed + 1);
	unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_profile_without_a_watchdog_stops_it_or_feeds_it_on),
	};

	return cmocka_run_group_tests_name("watchdog", tests, NULL, NULL);
}
