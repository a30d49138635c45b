/* Walking and removing trees that a hostile site has made. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "src/base/descriptor.h"
#include "src/base/tree.h"
#include "tests/unit/scratch_directory.h"

static int lowest_free_descriptor(void)
{
	const int fd = dup(2);

	return fd_close(fd, fd);
}

static int measure(const char *name, struct tree_count *count)
{
	const int fd = tree_open(AT_FDCWD, name);

	return fd_close(fd, tree_measure(fd, count));
}

static void make_site_with_a_link_to_its_neighbour(void)
{
	assert_int_equal(mkdir("site", 0700) | mkdir("site/a", 0700) | mkdir("other", 0700), 0);
	assert_int_equal(mknod("site/a/page", S_IFREG | 0600, 0), 0);
	assert_int_equal(mknod("other/secret", S_IFREG | 0600, 0) | truncate("other/secret", 9), 0);
	assert_int_equal(symlink("../other", "site/link"), 0);
}

static void test_no_link_is_followed(void **state)
{
	struct tree_count count;

	(void)state;
	make_site_with_a_link_to_its_neighbour();
	assert_int_equal(measure("site", &count), 0);
	assert_int_equal(count.files, 2);
	assert_int_equal(count.bytes, 0);
	/* As if the site had replaced a directory after the caller's stat(2). */
	assert_int_equal(tree_open(AT_FDCWD, "site/link"), -1);
	assert_int_equal(tree_remove(AT_FDCWD, "site"), 0);
	assert_false(tree_has(AT_FDCWD, "site"));
	assert_true(tree_has(AT_FDCWD, "other/secret"));
	assert_int_equal(tree_remove(AT_FDCWD, "site"), 0);
}

static int count_types(void *owner, int fd, const struct dirent *entry, int depth)
{
	(void)fd, (void)depth;
	((int *)owner)[entry->d_type]++;
	return 0;
}

static int stop_at_once(void *owner, int fd, const char *name, int depth)
{
	(void)fd, (void)name;
	++*(int *)owner;
	return depth;
}

static void test_a_walk_gives_types_and_stops_when_asked(void **state)
{
	int types[256] = {0}, calls = 0;

	(void)state;
	make_site_with_a_link_to_its_neighbour();
	const int fd = tree_open(AT_FDCWD, "site");
	assert_int_equal(tree_walk_entries(fd, 0, types, count_types), 0);
	assert_int_equal(types[DT_DIR], 1);
	assert_int_equal(types[DT_LNK], 1);
	assert_int_equal(tree_walk(fd, 7, &calls, stop_at_once), 7);
	assert_int_equal(calls, 1);
	assert_int_equal(close(fd), 0);
}

static void test_a_tree_that_is_too_deep_to_walk_can_be_removed(void **state)
{
	const int free_before = lowest_free_descriptor();
	struct tree_count count;

	(void)state;
	for (int i = 0; i < 3 * TREE_DEPTH_MAX; i++)
		assert_true(mkdir("d", 0700) == 0 && chdir("d") == 0);
	assert_int_equal(chdir(top), 0);
	assert_int_equal(measure("d", &count), -1);
	assert_int_equal(errno, ELOOP);
	assert_int_equal(tree_remove(AT_FDCWD, "d"), 0);
	assert_false(tree_has(AT_FDCWD, "d"));
	assert_int_equal(lowest_free_descriptor(), free_before);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_no_link_is_followed, enter, leave),
		cmocka_unit_test_setup_teardown(test_a_walk_gives_types_and_stops_when_asked, enter,
						leave),
		cmocka_unit_test_setup_teardown(test_a_tree_that_is_too_deep_to_walk_can_be_removed,
						enter, leave),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
