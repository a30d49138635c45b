/* A share that is given another user: all that was the old one's, and nothing else, once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "skip.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The site's move at the worst moment: between the look at a file and its chown. */
static void (*before_chown)(void);

static int racing_fchownat(int fd, const char *name, uid_t user, gid_t group, int flags)
{
	if (before_chown)
		before_chown();
	return fchownat(fd, name, user, group, flags);
}

#define fchownat racing_fchownat
#include "services/sites/share-files/share-owner.c"

enum { OLD = 800, NEW = 1001, WEB = 33 };

static char root[] = "/tmp/test-share-owner-XXXXXX";

static int set_up(void **state)
{
	(void)state;
	umask(0);
	return !mkdtemp(root) || chdir(root) < 0;
}

static int tear_down(void **state)
{
	char command[64];
	(void)state;
	snprintf(command, sizeof(command), "rm -rf '%s'", root);
	return system(command);
}

static void make(const char *name, mode_t mode, uid_t user, gid_t group)
{
	if (S_ISDIR(mode))
		assert_int_equal(mkdir(name, mode & 07777), 0);
	else if (S_ISLNK(mode))
		assert_int_equal(symlink("/etc/passwd", name), 0);
	else
		assert_int_equal(mknod(name, mode, 0), 0);
	assert_int_equal(lchown(name, user, group), 0);
}

static void expect(const char *name, uid_t user, gid_t group, mode_t mode)
{
	struct stat st;
	assert_int_equal(lstat(name, &st), 0);
	assert_int_equal(st.st_uid, user);
	assert_int_equal(st.st_gid, group);
	assert_int_equal(st.st_mode & 07777, mode);
}

static int run(const char *name, uid_t user)
{
	int fd = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc = owner_change(fd, user, WEB);
	close(fd);
	return rc;
}

static void gives_all_that_was_the_old_users(void **state)
{
	struct stat st;
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("a", S_IFDIR | 0775, OLD, WEB);
	make("a/.sessions", S_IFDIR | 0700, OLD, WEB);
	make("a/.sessions/sess_1", S_IFREG | 0600, OLD, OLD);
	make("a/index.php", S_IFREG | 0644, OLD, WEB);
	make("a/sub", S_IFDIR | 0755, OLD, OLD);
	make("a/sub/deep", S_IFREG | 0600, OLD, OLD);
	make("a/sub/link", S_IFLNK, OLD, OLD);
	make("a/sub/kept", S_IFREG | 0644, 0, 0);
	make("a/sub/other", S_IFREG | 0644, 1002, 1002);

	assert_int_equal(run("a", NEW), 0);
	expect("a", NEW, WEB, 0770);
	expect("a/.sessions", NEW, WEB, 0700);
	expect("a/.sessions/sess_1", NEW, NEW, 0600);
	expect("a/index.php", NEW, WEB, 0644);
	expect("a/sub/deep", NEW, NEW, 0600);
	expect("a/sub/link", NEW, NEW, 0777);
	expect("a/sub/kept", 0, 0, 0644);
	expect("a/sub/other", 1002, 1002, 0644);
	assert_int_equal(stat("/etc/passwd", &st), 0);
	assert_int_equal(st.st_uid, 0);

	/* From now on nobody walks through it. */
	assert_int_equal(lchown("a/sub/deep", OLD, OLD), 0);
	assert_int_equal(run("a", NEW), 0);
	expect("a/sub/deep", OLD, OLD, 0600);
}

/* Deeper than anybody walks: said, tried again, and nothing that would keep a node from being
 * ready. */
static void is_not_held_up_by_what_a_page_has_made(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("e", S_IFDIR | 0750, OLD, WEB);
	make("e/.sessions", S_IFDIR | 0700, OLD, WEB);
	int fd = open("e", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (int i = 0; i < 2 * TREE_DEPTH_MAX; i++) {
		assert_int_equal(mkdirat(fd, "d", 0755), 0);
		int next = openat(fd, "d", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		close(fd);
		fd = next;
	}
	close(fd);
	assert_int_equal(run("e", NEW), 0);
	expect("e", NEW, WEB, 0750);
	expect("e/.sessions", OLD, WEB, 0700);
}

/* Its sessions are changed last: until they are, it is not done. */
static void goes_on_where_it_was_interrupted(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("b", S_IFDIR | 0750, NEW, WEB);
	make("b/.sessions", S_IFDIR | 0700, OLD, WEB);
	make("b/done", S_IFREG | 0644, NEW, NEW);
	make("b/left", S_IFREG | 0644, OLD, OLD);
	assert_int_equal(run("b", NEW), 0);
	expect("b/done", NEW, NEW, 0644);
	expect("b/left", NEW, NEW, 0644);
	expect("b/.sessions", NEW, WEB, 0700);
}

/* Of before there were doors; and one that the administrator owns, through which its pages must
 * get. */
static void closes_a_share_to_the_others(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("c", S_IFDIR | 0715, OLD, OLD);
	assert_int_equal(chmod("c", 02715), 0);
	make("c/.sessions", S_IFDIR | 0700, OLD, WEB);
	assert_int_equal(run("c", OLD), 0);
	expect("c", OLD, WEB, 02750);
	make("d", S_IFDIR | 0755, 0, 0);
	make("d/.sessions", S_IFDIR | 0700, OLD, WEB);
	assert_int_equal(run("d", OLD), 0);
	expect("d", 0, 0, 0755);
}

/* The first chown is that of the site's directory, the second that of `bait`. */
static void swap_in_roots_file(void)
{
	static int calls;

	if (++calls == 2)
		assert_int_equal(rename("f/.sessions/roots", "f/bait"), 0);
}

static void gives_away_no_file_that_the_site_swaps_in(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("f", S_IFDIR | 0750, OLD, WEB);
	make("f/.sessions", S_IFDIR | 0700, OLD, WEB);
	make("f/.sessions/roots", S_IFREG | 0600, 0, 0);
	make("f/bait", S_IFREG | 0644, OLD, OLD);
	before_chown = swap_in_roots_file;
	assert_int_equal(run("f", NEW), 0);
	before_chown = NULL;
	expect("f/bait", 0, 0, 0600);
}

/* The site has renamed a file of the web server's, and has planted a FIFO and a link. */
static void takes_no_system_user_for_the_old_one(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	make("neighbour", S_IFDIR | 0750, OLD, WEB);
	make("neighbour/page", S_IFREG | 0644, OLD, OLD);
	make("g", S_IFDIR | 0750, OLD, WEB);
	make("g/.sessions", S_IFREG | 0600, WEB, WEB);
	make("g/log", S_IFREG | 0600, WEB, WEB);
	make("g/fifo", S_IFIFO | 0600, OLD, OLD);
	assert_int_equal(symlink("../neighbour", "g/link"), 0);
	assert_int_equal(run("g", NEW), 0);
	expect("g/log", WEB, WEB, 0600);
	expect("g/fifo", NEW, NEW, 0600);
	expect("g", NEW, WEB, 0750);
	expect("neighbour/page", OLD, OLD, 0644);
}

/* `apply --back`, or a third user, in the middle of a change. */
static void follows_a_change_that_interrupts_another(void **state)
{
	static const uid_t users[] = {OLD, 1003};
	(void)state;
	if (geteuid() != 0)
		skip_because("needs root");
	for (size_t i = 0; i < 2; i++) {
		make("h", S_IFDIR | 0750, NEW, WEB);
		make("h/.sessions", S_IFDIR | 0700, OLD, WEB);
		make("h/done", S_IFREG | 0644, NEW, NEW);
		make("h/left", S_IFREG | 0644, OLD, OLD);
		assert_int_equal(run("h", users[i]), 0);
		expect("h", users[i], WEB, 0750);
		expect("h/.sessions", users[i], WEB, 0700);
		expect("h/done", users[i], users[i], 0644);
		expect("h/left", users[i], users[i], 0644);
		assert_int_equal(tree_remove(AT_FDCWD, "h"), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(gives_all_that_was_the_old_users),
		cmocka_unit_test(goes_on_where_it_was_interrupted),
		cmocka_unit_test(is_not_held_up_by_what_a_page_has_made),
		cmocka_unit_test(closes_a_share_to_the_others),
		cmocka_unit_test(gives_away_no_file_that_the_site_swaps_in),
		cmocka_unit_test(takes_no_system_user_for_the_old_one),
		cmocka_unit_test(follows_a_change_that_interrupts_another),
	};
	return cmocka_run_group_tests_name("share_owner", tests, set_up, tear_down);
}
