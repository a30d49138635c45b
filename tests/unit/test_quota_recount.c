/*
 * A site's usage was negative for good. A recount mends that, and must not become a way for a site
 * to lower its usage. The bytes are compared with OCFS2's own in tests/vm/test_5_stuck.py.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/storage/quota/correction.h"
#include "src/base/tree.h"

static char root[64];

static int make_root(void **state)
{
	(void)state;
	snprintf(root, sizeof(root), "/tmp/test-quota-recount-XXXXXX");
	return mkdtemp(root) ? chdir(root) : -1;
}

static int remove_root(void **state)
{
	(void)state;
	return chdir("/") < 0 ? -1 : tree_remove(AT_FDCWD, root);
}

static struct count counted(void)
{
	struct count counts[] = {{.user = getuid() + 1}, {.user = getuid()}};

	assert_int_equal(count_tree(root, counts, 2), 0);
	assert_true(counts[0].files < 0.1 && !counts[0].incomplete);
	return counts[1];
}

static void a_file_counts_once_and_no_link_is_followed(void **state)
{
	static const char content[1 << 16] = {1};
	const int fd = open("file", O_WRONLY | O_CREAT, 0600);
	(void)state;

	assert_int_equal(write(fd, content, sizeof(content)), sizeof(content));
	assert_int_equal(close(fd), 0);
	const struct count alone = counted();
	assert_int_equal(link("file", "second") | link("file", "third"), 0);
	assert_int_equal(symlink("/usr", "link"), 0);
	const struct count linked = counted();
	assert_true(alone.bytes >= sizeof(content));
	assert_float_equal(linked.bytes, alone.bytes, 0.1);
	assert_float_equal(linked.files, 2, 0.1);
}

static void a_moved_directory_changes_the_fingerprint(void **state)
{
	(void)state;
	assert_int_equal(mkdir("a", 0700) | mkdir("b", 0700) | mkdir("a/hidden", 0700), 0);
	const uint64_t before = counted().fingerprint;
	assert_int_equal(counted().fingerprint, before);
	usleep(20000); /* ctime has the kernel's ticks */
	assert_int_equal(rename("a/hidden", "b/hidden"), 0);
	assert_int_not_equal(counted().fingerprint, before);
}

static void a_tree_that_is_too_deep_makes_only_its_owner_s_count_incomplete(void **state)
{
	(void)state;
	assert_false(counted().incomplete);
	for (int i = 0; i < TREE_DEPTH_MAX + 2; i++)
		assert_int_equal(mkdir("d", 0700) | chdir("d"), 0);
	assert_true(counted().incomplete);
	for (int i = 0; i < TREE_DEPTH_MAX + 2; i++)
		assert_int_equal(chdir("..") | rmdir("d"), 0);
}

static struct recount idle_site(int64_t bytes)
{
	const struct count count = {.bytes = 8192, .files = 2, .fingerprint = 7};

	return (struct recount){count, count, {bytes, 2}, {bytes, 2}};
}

static void an_exact_count_raises_and_lowers_only_on_request(void **state)
{
	const struct recount low = idle_site(4096), high = idle_site(99999);
	(void)state;

	assert_int_equal(correction_of(&low, false).bytes, 8192);
	assert_int_equal(correction_of(&high, false).bytes, 99999);
	assert_int_equal(correction_of(&high, true).bytes, 8192);
}

static void a_site_that_hides_files_from_the_count_keeps_its_usage(void **state)
{
	struct recount moved = idle_site(99999), deep = moved, writing = moved;
	(void)state;

	moved.second.fingerprint++;
	deep.first.incomplete = true;
	writing.between.bytes = 4096;
	assert_int_equal(correction_of(&moved, true).bytes, 99999);
	assert_int_equal(correction_of(&deep, true).bytes, 99999);
	assert_int_equal(correction_of(&writing, true).bytes, 99999);
}

static void a_busy_site_s_negative_usage_is_raised_unless_it_has_passed(void **state)
{
	struct recount busy = idle_site(-4096);
	(void)state;

	busy.second = (struct count){.bytes = 1 << 20, .files = 9};
	assert_int_equal(correction_of(&busy, false).bytes, 8192);
	assert_int_equal(correction_of(&busy, false).files, 2);
	busy.after.bytes = 4096;
	assert_int_equal(correction_of(&busy, false).bytes, 4096);
}

#define TREE_TEST(name) cmocka_unit_test_setup_teardown(name, make_root, remove_root)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TREE_TEST(a_file_counts_once_and_no_link_is_followed),
		TREE_TEST(a_moved_directory_changes_the_fingerprint),
		TREE_TEST(a_tree_that_is_too_deep_makes_only_its_owner_s_count_incomplete),
		cmocka_unit_test(an_exact_count_raises_and_lowers_only_on_request),
		cmocka_unit_test(a_site_that_hides_files_from_the_count_keeps_its_usage),
		cmocka_unit_test(a_busy_site_s_negative_usage_is_raised_unless_it_has_passed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
