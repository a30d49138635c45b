/* What a worker knows of a site follows the site to its new place. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/site/carry.h"

static void only_an_unchanged_site_keeps_its_state(void **state)
{
	static struct cluster_share old[] = {
		{.name = "removed"}, {.name = "changed"}, {.name = "up"}, {.name = "down"}};
	static struct cluster_share new[] = {{.name = "up"},
					     {.name = "changed", .digest = 1},
					     {.name = "new"},
					     {.name = "newer"},
					     {.name = "down"}};
	static const struct cluster before = {.share = old, .share_count = 4},
				    after = {.share = new, .share_count = 5};
	static int known[CLUSTER_SHARES_MAX] = {1, 2, 3, 4};
	const int expected[] = {3, 0, 0, 0, 4};

	(void)state;
	SITES_CARRY(&before, &after, known);
	assert_memory_equal(known, expected, sizeof(expected));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_unchanged_site_keeps_its_state)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
