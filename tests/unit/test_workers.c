/* How many PHP workers a site has on machines of several sizes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/php/php-cgi/workers.h"

static void their_number_follows_the_machine(void **state)
{
	static const struct {
		unsigned memory_mib, processors, sites, workers;
	} cases[] = {
		{240, 1, 2, 8},	    /* the smallest one: enough for a visitor with many pages */
		{480, 1, 1, 16},    /* bounded by its processor */
		{960, 2, 2, 20},    /* by its memory */
		{960, 2, 60, 8},    /* many sites, most of which rest */
		{64000, 16, 5, 64}, /* by what a pool may have */
		{0, 0, 0, 8},	    /* nothing is known */
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(workers_for((uint64_t)cases[i].memory_mib << 20,
					     cases[i].processors, cases[i].sites),
				 cases[i].workers);
}

static void a_site_leaves_memory_to_its_neighbours(void **state)
{
	static const struct {
		unsigned memory_mib, page_mib, sites, total_mib;
	} cases[] = {
		{282, 128, 2, 62},     /* the demo: less than one page may ask for */
		{960, 128, 2, 380},    /* half of what the node does not need */
		{960, 128, 60, 380},   /* another site restarts nobody's workers */
		{960, 128, 1, 760},    /* no neighbour */
		{64000, 128, 5, 2048}, /* more than its workers can use is of no use to it */
		{960, 512, 2, 576},    /* the operator has allowed large pages */
		{0, 128, 0, 48},       /* nothing is known */
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(workers_total_memory((uint64_t)cases[i].memory_mib << 20,
						      (uint64_t)cases[i].page_mib << 20,
						      cases[i].sites),
				 (uint64_t)cases[i].total_mib << 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(their_number_follows_the_machine),
		cmocka_unit_test(a_site_leaves_memory_to_its_neighbours)};

	return cmocka_run_group_tests_name("workers", tests, NULL, NULL);
}
