/* What people are shown of two cluster files before they apply the new one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "src/syntax/difference.h"

static char seen[1024];

static void each(void *owner, char sign, const char *line)
{
	const size_t used = strlen(seen);

	(void)owner;
	snprintf(seen + used, sizeof(seen) - used, "%c%s|", sign, line);
}

static size_t compare(const char *old, const char *new)
{
	const struct difference_text from = {old, old ? strlen(old) : 0},
				     to = {new, new ? strlen(new) : 0};

	seen[0] = '\0';
	return difference(&from, &to, each, NULL);
}

static void layout_is_no_difference(void **state)
{
	(void)state;
	assert_int_equal(
		compare("cluster = a\nlease = 1s\n\n[share x]\nuser = 1001\nport = 2000\n",
			"# ours\r\nlease=1s\r\ncluster = a\r\n[share x]\r\n  port = 2000\r\n"
			"user = 1001 # hers\r\n"),
		0);
	assert_string_equal(seen, "");
}

static void a_changed_line_stands_below_its_section(void **state)
{
	(void)state;
	assert_int_equal(
		compare("lease = 1s\n[share x]\nuser = 1001\ncron = a\n[share y]\nuser = 1\n",
			"lease = 2s\n[share x]\nuser = 1002\ncron = a\ncron = a\n[share y]\n"
			"user = 1\n"),
		5);
	assert_string_equal(seen, "-lease = 1s|+lease = 2s| [share x]|-user = 1001|+user = 1002|"
				  "+cron = a|");
}

static void sections_come_and_go_whole(void **state)
{
	(void)state;
	assert_int_equal(compare("[share x]\nuser = 1\n", "[share y]\nuser = 1\n"), 4);
	assert_string_equal(seen, "-[share x]|-user = 1|+[share y]|+user = 1|");
}

static void a_file_may_be_missing(void **state)
{
	(void)state;
	assert_int_equal(compare(NULL, "kind = daemon\n"), 1);
	assert_string_equal(seen, "+kind = daemon|");
	assert_int_equal(compare("kind = daemon\n", NULL), 1);
	assert_string_equal(seen, "-kind = daemon|");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(layout_is_no_difference),
		cmocka_unit_test(a_changed_line_stands_below_its_section),
		cmocka_unit_test(sections_come_and_go_whole),
		cmocka_unit_test(a_file_may_be_missing),
	};
	return cmocka_run_group_tests_name("difference", tests, NULL, NULL);
}
