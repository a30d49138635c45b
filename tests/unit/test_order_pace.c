/* How many certificates a cluster with a thousand new sites orders. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdlib.h>

#include "services/web/certificates/pace.h"
#include "src/base/tree.h"

static void new_sites_stay_below_the_limit_and_leave_room_for_renewals(void **state)
{
	char store[] = "/tmp/pace-XXXXXX";
	const time_t start = 1800000000;
	int orders = 0;

	(void)state;
	assert_non_null(mkdtemp(store));
	for (time_t now = start; now < start + 3L * 3600; now += 10) {
		for (; orders < 1000 && pace_next(store, now, true) == 0; orders++)
			pace_count(store, now);
		assert_int_equal(pace_next(store, now, false), 0);
	}
	assert_int_equal(tree_remove(AT_FDCWD, store), 0);
	assert_in_range(orders, 250, 280);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(new_sites_stay_below_the_limit_and_leave_room_for_renewals)};

	return cmocka_run_group_tests_name("order pace", tests, NULL, NULL);
}
