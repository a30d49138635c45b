/* The size of a database. Each of its files was measured up to five times a second. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <sys/stat.h>

#include "services/sites/database/limits/folder_sizes.h"
#include "src/base/small_file.h"
#include "tests/unit/scratch_directory.h"

#define INODE 4096

static struct folder_size shop;

static void resize(const char *path, off_t bytes)
{
	mknod(path, 0600, 0);
	assert_int_equal(truncate(path, bytes), 0);
}

static uint64_t size_within(uint32_t ms)
{
	folder_size_follow(&shop, "shop");
	folder_sizes_update(&shop, 1, ms);
	return shop.innodb;
}

static int enter_shop(void **state)
{
	if (enter(state) < 0 || mkdir("shop", 0700) < 0)
		return -1;
	resize("shop/old.ibd", 100);
	return 0;
}

static void a_change_counts_at_once_and_an_idle_file_is_measured_once(void **state)
{
	(void)state;
	assert_int_equal(size_within(0), 0);
	resize("shop/#sql-alter.ibd", 7);
	assert_int_equal(size_within(0), 0);
	assert_int_equal(shop.temporary, INODE + 7);
	assert_int_equal(rename("shop/#sql-alter.ibd", "shop/new.ibd"), 0);
	assert_int_equal(size_within(0), INODE + 7);
	assert_true(shop.partial && shop.temporary == 0);
	assert_int_equal(size_within(UINT32_MAX), 2 * INODE + 107);
	assert_false(shop.partial);
	/* Only another stat(2) could see this. */
	assert_int_equal(link("shop/old.ibd", "elsewhere"), 0);
	resize("elsewhere", 900);
	assert_int_equal(size_within(UINT32_MAX), 2 * INODE + 107);
}

static void a_site_cannot_hide_in_a_new_folder(void **state)
{
	(void)state;
	size_within(0);
	assert_int_equal(tree_remove(AT_FDCWD, "shop"), 0);
	assert_int_equal(mkdir("shop", 0700), 0);
	resize("shop/new.ibd", 7);
	assert_int_equal(size_within(UINT32_MAX), INODE + 7);
}

static void a_site_cannot_hide_behind_lost_events(void **state)
{
	(void)state;
	char most[16];

	size_within(UINT32_MAX);
	small_file_read(AT_FDCWD, "/proc/sys/fs/inotify/max_queued_events", most, sizeof(most));
	const long events = strtol(most, NULL, 10);
	for (long i = 0; i <= events; i++)
		resize(i % 2 ? "shop/#sql-a" : "shop/#sql-b", 0);
	assert_int_equal(unlink("shop/old.ibd"), 0);
	resize("shop/hidden.ibd", 7);
	for (long i = 0; i <= events; i += 1000)
		size_within(UINT32_MAX);
	assert_int_equal(shop.innodb, INODE + 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_change_counts_at_once_and_an_idle_file_is_measured_once, enter_shop,
			leave),
		cmocka_unit_test_setup_teardown(a_site_cannot_hide_in_a_new_folder, enter_shop,
						leave),
		cmocka_unit_test_setup_teardown(a_site_cannot_hide_behind_lost_events, enter_shop,
						leave),
	};

	return cmocka_run_group_tests_name("database folder sizes", tests, NULL, NULL);
}
