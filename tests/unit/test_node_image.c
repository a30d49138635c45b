/* What process 1 reads of the machine before it opens its image. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/machine/image.h"

/* A machine of 256 MiB, shortened. */
static void test_memory_is_counted_as_its_maker_does(void **state)
{
	(void)state;
	static const char zones[] = "Node 0, zone      DMA\n"
				    "  pages free     1852\n"
				    "        spanned  4095\n"
				    "        present  3998\n"
				    "        managed  3840\n"
				    "Node 0, zone    DMA32\n"
				    "        present  61407\n"
				    "        managed  51412\n"
				    "Node 0, zone   Normal\n"
				    "        present  0\n";
	assert_int_equal(image_machine_mib(zones, 4096), 256);
	assert_int_equal(image_machine_mib("", 4096), 0);
	assert_int_equal(image_machine_mib("        present  ", 4096), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_memory_is_counted_as_its_maker_does),
	};
	return cmocka_run_group_tests_name("node/image", tests, NULL, NULL);
}
