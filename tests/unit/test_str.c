#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "src/base/str.h"

static void a_key_counts_only_at_the_beginning_of_a_line(void **)
{
	const char *stat = "inactive_file 7\nactive_file 9\nzswap_anon 3\nmax max\n";

	assert_int_equal(str_number_after(stat, "active_file "), 9);
	assert_int_equal(str_number_after(stat, "inactive_file "), 7);
	assert_int_equal(str_number_after(stat, "anon "), 0);
	assert_int_equal(str_number_after(stat, "max "), 0);
	assert_int_equal(str_number_after("12\n", ""), 12);
	assert_string_equal(str_line_after(stat, "max "), "max\n");
	assert_null(str_line_after("", "max "));
}

static void a_list_has_only_whole_strings(void **)
{
	static const char *const list[] = {"sh", "bash"};

	assert_true(STR_IS_IN("bash", list));
	assert_false(STR_IS_IN("bas", list) || STR_IS_IN("", list));
}

static void what_does_not_fit_is_cut(void **)
{
	char text[6] = "ab";

	str_append(text, sizeof(text), "%d", 12345);
	str_append(text, sizeof(text), "x");
	assert_string_equal(text, "ab123");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_key_counts_only_at_the_beginning_of_a_line),
		cmocka_unit_test(a_list_has_only_whole_strings),
		cmocka_unit_test(what_does_not_fit_is_cut),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
