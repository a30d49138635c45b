/* The cache disk: only our own is used (that only a blank one is formatted: test_node_blank.c). And
 * what leaves it first when it is full, with a kernel of the test's own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* What the kernel does at "cull NAME", and tells of how much room there is: it wants `wanted` files
 * more to go, and the first `in_use` of them are. */
static struct {
	int in_use, wanted;
} kernel;

static ssize_t tell_kernel(int device, const char *text, size_t length)
{
	char name[32];
	(void)device;

	snprintf(name, sizeof(name), "%.*s", (int)length - 5, text + 5);
	if (atoi(name) < kernel.in_use) {
		errno = EBUSY;
		return -1;
	}
	assert_int_equal(unlink(name), 0);
	kernel.wanted--;
	return (ssize_t)length;
}

static ssize_t ask_kernel(int device, char *state, size_t bytes)
{
	(void)device;
	return snprintf(state, bytes, "cull=%d frun=0", kernel.wanted > 0);
}

static long stats;

#define fstatat(...) (stats++, fstatat(__VA_ARGS__))
#define write	     tell_kernel
#define read	     ask_kernel
#include "services/nfs/share/cull.c"
#undef write
#undef read

#define statvfs(path, disk) (*(disk) = (struct statvfs){0}, 0) /* it is full */
#undef fstatat
#include "services/nfs/share/volumes.c"
#include "src/base/descriptor.h"

static uint8_t head[4096];

static int blank(void **state)
{
	(void)state;
	memset(head, 0, sizeof(head));
	return 0;
}

static bool ours(void)
{
	return cache_disk_is_ours(head, sizeof(head));
}

static void put_ext4(const char *label)
{
	head[1024 + 56] = 0x53;
	head[1024 + 57] = 0xef;
	memcpy(head + 1024 + 120, label, strlen(label));
}

static void our_own_is_known_by_its_label(void **state)
{
	(void)state;
	put_ext4("supervisor-cache");
	assert_true(ours());
}

static void a_blank_disk_and_another_ext4_are_not_ours(void **state)
{
	(void)state;
	assert_false(ours());
	put_ext4("home");
	assert_false(ours());
	put_ext4("supervisor-cach");
	head[1024 + 120 + 15] = 'X';
	assert_false(ours());
}

static void a_label_without_a_file_system_is_not_ours(void **state)
{
	(void)state;
	put_ext4("supervisor-cache");
	head[1024 + 56] = 0;
	assert_false(ours());
}

static void too_little_read_is_not_ours(void **state)
{
	(void)state;
	put_ext4("supervisor-cache");
	assert_true(cache_disk_is_ours(head, 1024 + 136));
	assert_false(cache_disk_is_ours(head, 1024 + 135));
}

static void the_kernel_asks_for_room_in_its_state_line(void **state)
{
	(void)state;
	assert_true(cachefiles_wants_room("cull=1 frun=1000 fcull=700 fstop=300"));
	assert_false(cachefiles_wants_room("cull=0 frun=1000 fcull=700 fstop=300"));
	assert_false(cachefiles_wants_room(""));
}

#define FILES 200

/* Files 0 to files - 1, of which 0 was looked up first, and two each in the same moment. */
static void fill_cache(const char *top, int files)
{
	char path[100];

	snprintf(path, sizeof(path), "%s/cache", top);
	assert_int_equal(mkdir(path, 0700), 0);
	for (int i = 0; i < files; i++) {
		snprintf(path, sizeof(path), "%s/cache/%d", top, i);
		close(creat(path, 0600));
		const struct timespec times[2] = {{.tv_sec = 1000 + i / 2}, {.tv_sec = 1000}};
		assert_int_equal(utimensat(AT_FDCWD, path, times, 0), 0);
	}
}

static int left_in(const char *top, int from, int to)
{
	char path[100];
	int left = 0;

	for (int i = from; i < to; i++) {
		snprintf(path, sizeof(path), "%s/cache/%d", top, i);
		left += access(path, F_OK) == 0;
	}
	return left;
}

/* More files in use than a walk keeps, looked up long ago: nothing was culled then, and the kernel
 * does not ask twice. */
static void who_is_in_use_does_not_keep_the_others(void **state)
{
	char top[] = "/tmp/test-cull-XXXXXX", command[64];
	(void)state;

	assert_non_null(mkdtemp(top));
	fill_cache(top, FILES);
	kernel.in_use = 150;
	kernel.wanted = 20;
	assert_true(cachefiles_cull(-1, -1, top));
	assert_int_equal(left_in(top, 0, 150), 150);
	assert_int_equal(left_in(top, 150, 170), 0);
	assert_int_equal(left_in(top, 170, FILES), FILES - 170);

	kernel.wanted = 50;
	assert_false(cachefiles_cull(-1, -1, top));
	assert_int_equal(left_in(top, 0, FILES), 150);

	kernel.in_use = 0;
	kernel.wanted = 100;
	assert_true(cachefiles_cull(-1, -1, top));
	assert_int_equal(left_in(top, 0, 100), 0);
	assert_int_equal(left_in(top, 100, FILES), 50);
	snprintf(command, sizeof(command), "rm -r %s", top);
	assert_int_equal(system(command), 0);
}

/* Each walk over the whole cache culled 64 files, and a stop had to wait for the last. */
static void a_large_cache_takes_few_walks_and_holds_up_no_stop(void **state)
{
	enum { MANY = 12000 };
	char top[] = "/tmp/test-cull-XXXXXX";
	const int stop = eventfd(1, 0);
	(void)state;

	assert_non_null(mkdtemp(top));
	fill_cache(top, MANY);
	kernel.in_use = 0;
	kernel.wanted = MANY / 10;
	stats = 0;
	assert_false(cachefiles_cull(-1, stop, top));
	assert_int_equal(stats, 0);
	assert_true(cachefiles_cull(-1, -1, top));
	assert_in_range(stats, MANY, 9 * MANY);
	assert_int_equal(left_in(top, 0, MANY / 10), 0);
	assert_int_equal(left_in(top, 0, MANY), MANY - MANY / 10);
	close(stop);
	assert_int_equal(tree_remove(AT_FDCWD, top), 0);
}

static void fill_volume(const char *top, const char *volume, int files, time_t used_s)
{
	const struct timespec times[2] = {{.tv_sec = used_s}, {.tv_sec = used_s}};
	char path[100];

	snprintf(path, sizeof(path), "%s/cache/%s", top, volume);
	assert_int_equal(mkdir(path, 0700), 0);
	for (int i = 0; i < files; i++) {
		snprintf(path, sizeof(path), "%s/cache/%s/%d", top, volume, i);
		close(creat(path, 0600));
		assert_int_equal(utimensat(AT_FDCWD, path, times, 0), 0);
	}
}

static unsigned long files_of(const char *top, const char *volume)
{
	struct tree_count count = {0};
	char path[100];

	snprintf(path, sizeof(path), "%s/cache/%s", top, volume);
	const int fd = tree_open(AT_FDCWD, path);
	assert_int_equal(fd_close(fd, tree_measure(fd, &count)), 0);
	return count.files;
}

/* One site read its backups, and all of its neighbours' files were then older. */
static void a_site_with_more_than_half_loses_its_own_files(void **state)
{
	enum { DAY_S = 86400, TODAY_S = 100 * DAY_S };
	char top[] = "/tmp/test-cull-XXXXXX";
	(void)state;

	assert_non_null(mkdtemp(top));
	fill_cache(top, 0);
	fill_volume(top, "removed", 10, TODAY_S - 30 * DAY_S);
	fill_volume(top, "quiet", 40, TODAY_S - DAY_S);
	fill_volume(top, "large", 100, TODAY_S);
	kernel.in_use = 0;
	kernel.wanted = 70;
	assert_true(cachefiles_cull(-1, -1, top));
	assert_int_equal(files_of(top, "removed"), 0);
	assert_int_equal(files_of(top, "quiet"), 40);
	assert_int_equal(files_of(top, "large"), 40);

	kernel.wanted = 10;
	assert_true(cachefiles_cull(-1, -1, top));
	assert_int_equal(files_of(top, "quiet"), 30);
	assert_int_equal(tree_remove(AT_FDCWD, top), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(our_own_is_known_by_its_label, blank),
		cmocka_unit_test_setup(a_blank_disk_and_another_ext4_are_not_ours, blank),
		cmocka_unit_test_setup(a_label_without_a_file_system_is_not_ours, blank),
		cmocka_unit_test_setup(too_little_read_is_not_ours, blank),
		cmocka_unit_test(the_kernel_asks_for_room_in_its_state_line),
		cmocka_unit_test(who_is_in_use_does_not_keep_the_others),
		cmocka_unit_test(a_site_with_more_than_half_loses_its_own_files),
		cmocka_unit_test(a_large_cache_takes_few_walks_and_holds_up_no_stop),
	};

	return cmocka_run_group_tests_name("cache disk", tests, NULL, NULL);
}
