/* Which site the recorded faults convict. One crash, or two on different days, must cost no site. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/nfs/nfsd/faults.h"

#define NOW INT64_C(1800000000)

enum { UNKNOWN, SHOP, BLOG };

static struct faults faults;

static int blank(void **state)
{
	(void)state;
	memset(&faults, 0xa5, sizeof(faults));
	for (int i = 0; i < FAULTS_NODES; i++)
		faults_check(&faults.page[i]);
	return 0;
}

static void add(int node, enum fault_kind kind, uint32_t site, int64_t time)
{
	faults_add(&faults.page[node], (struct fault){time, kind, site});
	faults_check(&faults.page[node]);
}

static void decide(int node, enum fault_kind kind, uint32_t site, int64_t now)
{
	faults_add(&faults.page[node], faults_next(&faults, kind, site, now));
}

static void one_fault_costs_nothing_and_its_repeat_costs_that_site(void **state)
{
	(void)state;
	add(0, FAULT_CRASH, SHOP, NOW - 5);
	assert_false(faults_convict(&faults, SHOP, NOW));
	assert_int_equal(faults_unexplained(&faults, NOW), 1);
	add(1, FAULT_HANG, SHOP, NOW);
	assert_true(faults_convict(&faults, SHOP, NOW));
	assert_false(faults_convict(&faults, BLOG, NOW));
	assert_int_equal(faults_unexplained(&faults, NOW), 0);
}

/* The partner's release records nothing. */
static void one_node_can_convict(void **state)
{
	(void)state;
	add(1, FAULT_CRASH, SHOP, NOW - 100);
	add(1, FAULT_CRASH, SHOP, NOW);
	assert_true(faults_convict(&faults, SHOP, NOW));
}

static void faults_of_several_sites_or_none_are_unexplained_for_an_hour(void **state)
{
	(void)state;
	add(0, FAULT_CRASH, SHOP, NOW);
	add(1, FAULT_CRASH, BLOG, NOW);
	add(0, FAULT_HANG, UNKNOWN, NOW);
	add(1, FAULT_HANG, UNKNOWN, NOW);
	for (uint32_t site = UNKNOWN; site <= BLOG; site++)
		assert_false(faults_convict(&faults, site, NOW));
	assert_int_equal(faults_unexplained(&faults, NOW), 4);
	assert_int_equal(faults_unexplained(&faults, NOW + FAULTS_RECENT_S), 0);
}

static void faults_expire_also_those_of_a_wrong_clock(void **state)
{
	(void)state;
	add(0, FAULT_CRASH, SHOP, NOW - FAULTS_KEPT_S);
	add(0, FAULT_CRASH, SHOP, NOW + FAULTS_KEPT_S);
	add(0, FAULT_CRASH, SHOP, INT64_MAX);
	add(0, FAULT_CRASH, SHOP, INT64_MIN);
	add(1, FAULT_CRASH, SHOP, NOW);
	assert_false(faults_convict(&faults, SHOP, NOW));
	assert_true(faults_convict(&faults, SHOP, NOW - 1));
	assert_int_equal(faults_next(&faults, FAULT_SUSPENDED, SHOP, NOW).time, NOW + 1);
}

static void a_resumed_site_needs_two_new_faults(void **state)
{
	(void)state;
	add(0, FAULT_HANG, UNKNOWN, NOW - 9);
	add(0, FAULT_CRASH, SHOP, NOW);
	add(1, FAULT_CRASH, SHOP, NOW + 30); /* its clock is ahead */
	decide(0, FAULT_SUSPENDED, SHOP, NOW);
	assert_false(faults_convict(&faults, SHOP, NOW));
	assert_int_equal(faults_unexplained(&faults, NOW), 0);
	assert_non_null(faults_suspension(&faults, SHOP, NOW));
	assert_null(faults_suspension(&faults, BLOG, NOW));

	decide(1, FAULT_RESUMED, SHOP, NOW);
	assert_null(faults_suspension(&faults, SHOP, NOW));
	add(0, FAULT_CRASH, SHOP, NOW + 100);
	assert_false(faults_convict(&faults, SHOP, NOW + 100));
	add(1, FAULT_CRASH, SHOP, NOW + 101);
	assert_true(faults_convict(&faults, SHOP, NOW + 101));
}

static void a_suspension_frees_no_other_site(void **state)
{
	(void)state;
	for (int node = 0; node < FAULTS_NODES; node++) {
		add(node, FAULT_CRASH, SHOP, NOW - 1);
		add(node, FAULT_CRASH, BLOG, NOW - 1);
	}
	decide(0, FAULT_SUSPENDED, SHOP, NOW);
	assert_true(faults_convict(&faults, BLOG, NOW));
}

static void a_suspension_by_a_wrong_clock_hides_no_later_faults(void **state)
{
	(void)state;
	add(0, FAULT_SUSPENDED, SHOP, NOW + FAULTS_KEPT_S);
	add(0, FAULT_CRASH, SHOP, NOW);
	add(1, FAULT_CRASH, SHOP, NOW);
	assert_true(faults_convict(&faults, SHOP, NOW));
}

/* The watchdog records an oops, and the next boot finds the kernel's dump of it. */
static void one_crash_counts_once(void **state)
{
	(void)state;
	assert_false(faults_has_dump(&faults.page[0], NOW));
	add(0, FAULT_CRASH, SHOP, NOW);
	assert_true(faults_has_dump(&faults.page[0], NOW - 1));
	assert_true(faults_has_dump(&faults.page[0], NOW + 2));
	assert_false(faults_has_dump(&faults.page[0], NOW + 60));
	assert_false(faults_has_dump(&faults.page[1], NOW));
}

static void a_full_page_keeps_the_latest(void **state)
{
	(void)state;
	for (uint32_t site = 1; site <= 2 * FAULTS_MAX; site++) {
		add(0, FAULT_CRASH, site, NOW);
		add(0, FAULT_CRASH, site, NOW);
		assert_true(faults_convict(&faults, site, NOW));
	}
	assert_false(faults_convict(&faults, 1, NOW));
}

#define TEST(name) cmocka_unit_test_setup(name, blank)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(one_fault_costs_nothing_and_its_repeat_costs_that_site),
		TEST(one_node_can_convict),
		TEST(faults_of_several_sites_or_none_are_unexplained_for_an_hour),
		TEST(faults_expire_also_those_of_a_wrong_clock),
		TEST(a_resumed_site_needs_two_new_faults),
		TEST(a_suspension_frees_no_other_site),
		TEST(a_suspension_by_a_wrong_clock_hides_no_later_faults),
		TEST(one_crash_counts_once),
		TEST(a_full_page_keeps_the_latest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
