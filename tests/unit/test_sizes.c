/* The settings that follow from the size of a data node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/nfs/nfsd/sizes.h"
#include "services/sites/database/limits/limits.h"
#include "services/sites/database/server/sizes.h"
#include "services/storage/drbd/sizes.h"

static void a_small_or_unknown_machine_gets_the_least(void **state)
{
	(void)state;
	const struct server_sizes least = {16, 8, 500, 400, 2000, 2000, 32756, 200, 4};
	const struct capacity machines[] = {{0, 0}, {300, 1}};

	for (size_t i = 0; i < 2; i++) {
		const struct server_sizes sizes = sizes_of_server(machines[i]);
		assert_memory_equal(&sizes, &least, sizeof(least));
		assert_int_equal(nfsd_threads(machines[i]), 8);
		assert_int_equal(drbd_max_buffers(machines[i]), 2048);
		assert_int_equal(drbd_min_rate(machines[i]), 4);
	}
	assert_int_equal(drbd_al_extents(512), 67);
}

static void a_larger_machine_gets_more(void **state)
{
	(void)state;
	const struct capacity machine = {16384, 4};
	const struct server_sizes sizes = sizes_of_server(machine);
	const struct server_sizes expected = {4032, 64, 1024, 16384, 8192, 32768, 132352, 800, 4};

	assert_memory_equal(&sizes, &expected, sizeof(expected));
	assert_int_equal(nfsd_threads(machine), 32);
	assert_int_equal(drbd_min_rate(machine), 16);
	assert_int_equal(drbd_al_extents(102400), 800);
	/* Processors alone do not pay for the threads' buffers. */
	assert_int_equal(nfsd_threads((struct capacity){2048, 64}), 16);
}

static void no_machine_exceeds_what_the_programs_accept(void **state)
{
	(void)state;
	for (uint64_t mib = 128; mib <= 1 << 24; mib += mib / 2) {
		const struct capacity machine = {mib, 1024};
		const struct server_sizes sizes = sizes_of_server(machine);
		assert_true(sizes.connections < SESSIONS_MAX);
		/* limit-nofile of mariadb@ */
		assert_in_range(sizes.descriptors, sizes.table_files + 5 * sizes.connections,
				524288);
		assert_true(drbd_max_buffers(machine) <= 20000); /* DRBD_MAX_EPOCH_SIZE_MAX */
	}
}

/* A server that cannot create the larger log would not start. */
static void the_log_grows_only_where_there_is_room(void **state)
{
	(void)state;
	assert_int_equal(sizes_log_mib(512, 400, 0), 32);
	assert_int_equal(sizes_log_mib(100000, 50000, 32), 128);
	assert_int_equal(sizes_log_mib(9000000, 50000, 32), 256);
	assert_int_equal(sizes_log_mib(100000, 200, 32), 32);
	assert_int_equal(sizes_log_mib(100000, 0, 128), 128);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_small_or_unknown_machine_gets_the_least),
		cmocka_unit_test(a_larger_machine_gets_more),
		cmocka_unit_test(no_machine_exceeds_what_the_programs_accept),
		cmocka_unit_test(the_log_grows_only_where_there_is_room),
	};

	return cmocka_run_group_tests_name("sizes", tests, NULL, NULL);
}
