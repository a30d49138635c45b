/* Who is told that his site is full, and from when on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/storage/quota/quota.c"

#define GIB (1ull << 30)

static enum fill filled(uint64_t bytes, uint64_t bytes_limit, uint64_t files)
{
	const struct usage usage = {bytes, bytes_limit, files, limits_files(bytes_limit)};

	return fill_of(&usage);
}

static void a_site_without_a_quota_is_never_full(void **state)
{
	(void)state;
	assert_int_equal(filled(900 * GIB, 0, 1u << 30), FILL_WELL);
}

static void a_site_is_full_by_bytes(void **state)
{
	(void)state;
	assert_int_equal(filled(4 * GIB, 5 * GIB, 100), FILL_WELL);
	assert_int_equal(filled(GIB * 46 / 10, 5 * GIB, 100), FILL_NEAR);
	assert_int_equal(filled(5 * GIB, 5 * GIB, 100), FILL_FULL);
}

/* 1 GiB allows 131072 files. */
static void a_site_is_full_by_the_number_of_its_files(void **state)
{
	(void)state;
	assert_int_equal(filled(0, GIB, 100000), FILL_WELL);
	assert_int_equal(filled(0, GIB, 120000), FILL_NEAR);
	assert_int_equal(filled(0, GIB, 131072), FILL_FULL);
}

/* 1 MiB is the least, which allows 128 files: a site that has just begun has some. */
static void the_smallest_quota_is_no_exception(void **state)
{
	(void)state;
	assert_int_equal(filled(0, 1 << 20, 10), FILL_WELL);
	assert_int_equal(filled(0, 1 << 20, 128), FILL_FULL);
}

static void an_alarm_ends_well_below_its_threshold(void **state)
{
	(void)state;
	assert_int_equal(judge(&(struct usage){89, 100, 0, 100}, FILL_WELL), FILL_WELL);
	assert_int_equal(judge(&(struct usage){89, 100, 0, 100}, FILL_FULL), FILL_NEAR);
	assert_int_equal(judge(&(struct usage){84, 100, 0, 100}, FILL_NEAR), FILL_WELL);
}

static void a_site_that_can_take_the_rest_of_the_disk_is_named(void **state)
{
	const struct disk tight = {15 * GIB, 100 * GIB}, roomy = {30 * GIB, 100 * GIB};

	(void)state;
	assert_true(crowds_out(&(struct usage){.bytes = 60 * GIB}, &tight));
	assert_false(crowds_out(&(struct usage){.bytes = 60 * GIB}, &roomy));
	assert_false(crowds_out(&(struct usage){.bytes = GIB}, &tight));
	/* Empty files take an inode each. */
	assert_true(crowds_out(&(struct usage){.files = 10000000}, &tight));
	assert_true(
		crowds_out(&(struct usage){.bytes = 60 * GIB, .bytes_limit = 500 * GIB}, &tight));
	assert_false(
		crowds_out(&(struct usage){.bytes = 60 * GIB, .bytes_limit = 70 * GIB}, &tight));
}

static void one_alarm_names_all_sites(void **state)
{
	const struct cluster_share a = {.name = "a.example"},
				   b = {.name = "b.example", .user = 1002};

	(void)state;
	add_alarms(&a, &(struct site){.old_owner_looks = 1});
	assert_false(alarms_raise(false));
	add_alarms(&a, &(struct site){.fill = FILL_NEAR});
	add_alarms(&b, &(struct site){.crowds_out = true});
	add_alarms(&a, &(struct site){.old_owner_looks = 9});
	alarms_raise(false);
	assert_string_equal(alarms_summary(),
			    "quota: a.example is nearly full; b.example (user 1002) is filling the "
			    "disk, and no quota stops it; a.example has files of its earlier user: "
			    "see `supervisor log share-owner@a.example`");
}

static void a_stopped_site_is_named(void **state)
{
	(void)state;
	add_alarms(&(struct cluster_share){.name = "a.example"},
		   &(struct site){.stopped = true, .crowds_out = true});
	alarms_raise(false);
	assert_string_equal(alarms_summary(),
			    "quota: a.example cannot write: the disk is low, and the site has "
			    "grown most. Delete files, or enlarge the disk");
}

static void moved_logs_lower_the_limit_but_never_remove_it(void **state)
{
	(void)state;
	assert_int_equal(without_moved(5 * GIB, GIB), 4 * GIB);
	assert_int_equal(without_moved(GIB, 5 * GIB), KIB);
	assert_int_equal(without_moved(0, GIB), 0);
	assert_int_equal(moved_bytes(&(struct site){.moved_bytes = {GIB, 0}}), 0);
}

static void what_the_service_writes_the_command_reads(void **state)
{
	const struct usage wanted = {1, 5 * GIB, 3, 4};
	char site[NAME_BYTES];
	struct usage got;
	FILE *file = tmpfile();

	(void)state;
	assert_non_null(file);
	table_put(file, "a-name-of-thirty-one-letters.xy", &wanted);
	table_put(file, "b.example", &wanted);
	rewind(file);
	assert_true(table_get(file, site, &got));
	assert_string_equal(site, "a-name-of-thirty-one-letters.xy");
	assert_memory_equal(&got, &wanted, sizeof(got));
	assert_true(table_get(file, site, &got));
	assert_string_equal(site, "b.example");
	assert_false(table_get(file, site, &got));
	fclose(file);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_site_without_a_quota_is_never_full),
		cmocka_unit_test(a_site_is_full_by_bytes),
		cmocka_unit_test(a_site_is_full_by_the_number_of_its_files),
		cmocka_unit_test(the_smallest_quota_is_no_exception),
		cmocka_unit_test(an_alarm_ends_well_below_its_threshold),
		cmocka_unit_test(a_site_that_can_take_the_rest_of_the_disk_is_named),
		cmocka_unit_test(one_alarm_names_all_sites),
		cmocka_unit_test(a_stopped_site_is_named),
		cmocka_unit_test(moved_logs_lower_the_limit_but_never_remove_it),
		cmocka_unit_test(what_the_service_writes_the_command_reads),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
