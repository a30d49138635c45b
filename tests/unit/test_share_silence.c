/* A planned move gave 503: the old server's last announcement had used up the new one's time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "services/share/silence.h"

static void a_new_server_gets_its_own_time_but_only_once(void **state)
{
	struct silence silence = {.since_ms = 1};

	(void)state;
	silence_announced(&silence, false, 2);
	silence_announced(&silence, false, 3);
	assert_int_equal(silence.since_ms, 2);
	silence_announced(&silence, true, 4);
	silence_announced(&silence, false, 5);
	silence_announced(&silence, true, 6);
	assert_int_equal(silence.since_ms, 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_server_gets_its_own_time_but_only_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
