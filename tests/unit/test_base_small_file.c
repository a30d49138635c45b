/* Reading whole files, also those that arrive in pieces. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "src/base/small_file.h"
#include "tests/unit/scratch_directory.h"

/* Each read(2) returns one packet, as a file of /proc returns one page. */
static void test_pieces_are_joined(void **state)
{
	char text[8] = "";
	int ends[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
	assert_true(write(ends[1], "ab", 2) == 2 && write(ends[1], "cde", 3) == 3);
	close(ends[1]);
	assert_int_equal(small_file_fill(ends[0], text, sizeof(text)), 5);
	assert_string_equal(text, "abcde");
	close(ends[0]);
}

static void test_a_long_file_is_cut_to_the_buffer(void **state)
{
	const int fd = open("file", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	char text[4];

	(void)state;
	assert_true(write(fd, "abcdef", 6) == 6 && close(fd) == 0);
	assert_int_equal(small_file_read_bytes(AT_FDCWD, "file", text, sizeof(text)), 4);
	assert_memory_equal(text, "abcd", 4);
	assert_int_equal(small_file_read(AT_FDCWD, "file", text, sizeof(text)), 3);
	assert_string_equal(text, "abc");
}

static void test_an_error_leaves_an_empty_string(void **state)
{
	char text[] = "old";

	(void)state;
	assert_int_equal(small_file_read(AT_FDCWD, "missing", text, sizeof(text)), -1);
	assert_int_equal(errno, ENOENT);
	assert_string_equal(text, "");
	assert_int_equal(small_file_read(AT_FDCWD, ".", text, sizeof(text)), -1);
	assert_int_equal(errno, EISDIR);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_pieces_are_joined, enter, leave),
		cmocka_unit_test_setup_teardown(test_a_long_file_is_cut_to_the_buffer, enter,
						leave),
		cmocka_unit_test_setup_teardown(test_an_error_leaves_an_empty_string, enter, leave),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
