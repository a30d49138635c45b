/* Replacing a file, also in a directory where a hostile site has left links. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "tests/unit/scratch_directory.h"

static int put(const char *path, const char *text, struct replace_options options)
{
	return replace_file(AT_FDCWD, path, text, strlen(text), &options);
}

static void expect(const char *path, const char *text, mode_t mode)
{
	char found[64];
	struct stat st;

	assert_int_equal(small_file_read(AT_FDCWD, path, found, sizeof(found)), strlen(text));
	assert_string_equal(found, text);
	assert_int_equal(lstat(path, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | mode);
}

static void test_the_umask_applies_unless_it_is_ignored(void **state)
{
	const gid_t group = geteuid() == 0 ? 33 : getegid();
	struct stat st;

	(void)state;
	umask(027);
	assert_int_equal(put("a", "one", (struct replace_options){.mode = 0666, .sync = true}), 0);
	expect("a", "one", 0640);
	const struct replace_options exact = {.mode = 0644, .ignore_umask = true, .group = group};
	assert_int_equal(put("a", "", exact), 0);
	expect("a", "", 0644);
	assert_true(stat("a", &st) == 0 && st.st_gid == group);
	assert_false(tree_has(AT_FDCWD, "a.new"));
}

static void test_links_are_replaced_and_not_followed(void **state)
{
	const struct replace_options options = {.draft = "draft", .mode = 0600};

	(void)state;
	assert_int_equal(put("victim", "kept", options), 0);
	assert_int_equal(symlink("victim", "draft") | symlink("victim", "a"), 0);
	assert_int_equal(put("a", "new", options), 0);
	expect("a", "new", 0600);
	expect("victim", "kept", 0600);
}

static void test_a_write_that_is_cut_short_keeps_the_old_file(void **state)
{
	const struct replace_options options = {.mode = 0600};
	struct rlimit before;

	(void)state;
	assert_int_equal(put("a", "old", options), 0);
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &before);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){4, before.rlim_max});
	const int result = put("a", "longer than the limit", options), error = errno;
	setrlimit(RLIMIT_FSIZE, &before);
	assert_int_equal(result, -1);
	assert_int_equal(error, EFBIG);
	expect("a", "old", 0600);
	assert_false(tree_has(AT_FDCWD, "a.new"));
}

static void test_a_failed_rename_leaves_no_draft(void **state)
{
	(void)state;
	assert_int_equal(mkdir("a", 0700), 0);
	assert_int_equal(put("a", "text", (struct replace_options){.mode = 0600}), -1);
	assert_int_equal(errno, EISDIR);
	assert_false(tree_has(AT_FDCWD, "a.new"));
	assert_int_equal(replace_sync_directory("a"), 0);
	assert_int_equal(replace_sync_directory("missing"), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_the_umask_applies_unless_it_is_ignored, enter,
						leave),
		cmocka_unit_test_setup_teardown(test_links_are_replaced_and_not_followed, enter,
						leave),
		cmocka_unit_test_setup_teardown(test_a_write_that_is_cut_short_keeps_the_old_file,
						enter, leave),
		cmocka_unit_test_setup_teardown(test_a_failed_rename_leaves_no_draft, enter, leave),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
