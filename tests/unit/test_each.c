#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "src/base/descriptor.h"
#include "src/base/each.h"

static int next_descriptor(void)
{
	const int fd = open("/", O_RDONLY | O_CLOEXEC);

	return fd_close(fd, fd);
}

static bool has_an_entry(const char *path)
{
	FOR_EACH_ENTRY (entry, opendir(path)) {
		errno = EDOM;
		return true;
	}
	return false;
}

static void a_directory_is_closed_by_a_return_and_has_no_dots(void **)
{
	char empty[] = "/tmp/test_each.XXXXXX";
	const int next = next_descriptor();

	assert_true(has_an_entry("/"));
	assert_int_equal(errno, EDOM);
	assert_non_null(mkdtemp(empty));
	assert_false(has_an_entry(empty));
	assert_int_equal(rmdir(empty), 0);
	assert_false(has_an_entry(empty));
	assert_null(directory_of(open("/dev/null", O_RDONLY | O_CLOEXEC)));
	assert_int_equal(next_descriptor(), next);
}

static void a_long_line_stays_one(void **)
{
	static char text[100000];
	size_t count = 0;

	memset(text, 'x', sizeof(text));
	text[sizeof(text) - 2] = '\n';
	FOR_EACH_LINE (line, fmemopen(text, sizeof(text), "r"))
		assert_int_equal(strlen(line.text), count++ ? 1 : sizeof(text) - 1);
	FOR_EACH_LINE (line, nullptr)
		count++;
	assert_int_equal(count, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_directory_is_closed_by_a_return_and_has_no_dots),
		cmocka_unit_test(a_long_line_stays_one),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
