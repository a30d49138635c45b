/* When the engines of the sites' tables are checked again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "services/sites/database/server/tables.h"
#include "tests/unit/scratch_directory.h"

static void only_a_new_partitioned_table_is_a_reason(void **state)
{
	const time_t before = time(NULL) - 1;

	(void)state;
	assert_true(tables_have_new_partitions(top, before));
	assert_int_equal(mkdir("files", 0700), 0);
	assert_int_equal(mkdir("files/shop", 0700), 0);
	assert_int_equal(mknod("files/ibdata1", 0600, 0), 0);
	assert_int_equal(mknod("files/shop/orders.frm", 0600, 0), 0);
	assert_false(tables_have_new_partitions(top, before));
	assert_int_equal(mknod("files/shop/orders.par", 0600, 0), 0);
	assert_true(tables_have_new_partitions(top, before));
	assert_false(tables_have_new_partitions(top, time(NULL) + 2));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
		only_a_new_partitioned_table_is_a_reason, enter, leave)};

	return cmocka_run_group_tests_name("database tables", tests, NULL, NULL);
}
