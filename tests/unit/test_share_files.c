/* Filling a new share with its seed: beside it, continued where it was interrupted, never over what
 * is there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "skip.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/sites/share-files/complete.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/seed.h"
#include "src/site/serving.h"
#include "src/site/staging.h"
#include "services/sites/share-files/sweep.h"
#include "src/site/tree_copy.h"

static char root[] = "/tmp/test-share-files-XXXXXX";
static struct tree_owner me;
static int data;

static void write_text(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	close(fd);
}

static void expect_text(const char *path, const char *text)
{
	char found[64] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(read(fd, found, sizeof(found) - 1), (ssize_t)strlen(text));
	close(fd);
	assert_string_equal(found, text);
}

static mode_t mode_of(const char *path)
{
	struct stat st;
	assert_int_equal(lstat(path, &st), 0);
	return st.st_mode & 07777;
}

static bool exists(const char *path)
{
	struct stat st;
	return lstat(path, &st) == 0;
}

static int set_up(void **state)
{
	(void)state;
	me = (struct tree_owner){geteuid(), getegid()};
	umask(0);
	if (!mkdtemp(root) || chdir(root) < 0)
		return -1;
	mkdir("seed", 0755);
	mkdir("seed/sub", 0755);
	mkdir("seed/sub/below", 0700);
	mkdir("data", 0755);
	write_text("seed/index.php", "page");
	write_text("seed/sub/deep", "deep");
	write_text("seed/sub/below/run", "#!");
	chmod("seed/sub/below/run", 04755);
	data = open("data", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return data < 0 || symlink("index.php", "seed/link") ||
	       symlink("/etc/passwd", "seed/away") || mkfifo("seed/fifo", 0600);
}

static int tear_down(void **state)
{
	(void)state;
	close(data);
	int fd = open("/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc = tree_remove(fd, root + strlen("/tmp/"));
	close(fd);
	return rc;
}

static struct cluster_share share_called(const char *name, const char *seed)
{
	struct cluster_share share = {.user = me.uid};
	files_site(&share)->seed = seed;
	snprintf(share.name, sizeof(share.name), "%s", name);
	return share;
}

static void test_a_share_is_there_before_its_seed(void **state)
{
	struct cluster_share share = share_called("a.example", "seed");
	char target[32] = "";
	(void)state;

	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(mode_of("data/a.example"), 0750);
	assert_false(exists("data/a.example/index.php"));
	/* It was made later, and not at all if the copy of the seed had taken the lock. */
	assert_int_equal(mode_of("data/a.example/.sessions"), 0700);
	assert_true(seed_is_due(data, share.name));
	/* What lies beside the shares is closed to all. */
	assert_int_equal(mode_of("data/.filling"), 0700);

	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	assert_false(seed_is_due(data, share.name));
	expect_text("data/a.example/index.php", "page");
	expect_text("data/a.example/sub/deep", "deep");
	/* The web server's group reads each, nobody is made root by one. */
	assert_int_equal(mode_of("data/a.example/index.php"), 0640);
	assert_int_equal(mode_of("data/a.example/sub"), 0755);
	assert_int_equal(mode_of("data/a.example/sub/below/run"), 0755);
	/* Links stay links: what they name is not copied. */
	assert_int_equal(readlink("data/a.example/away", target, sizeof(target) - 1), 11);
	assert_string_equal(target, "/etc/passwd");
	assert_false(exists("data/a.example/fifo"));
}

/* The lock is each node's own, and the other node removes the directory when it unlocks. */
static void test_the_other_node_cannot_remove_what_this_one_has_locked(void **state)
{
	(void)state;
	const int filling = seed_lock(data, "held.example");

	assert_true(filling >= 0);
	assert_int_equal(rmdir("data/.filling/held.example"), -1);
	assert_int_equal(errno, ENOTEMPTY);
	seed_unlock(data, filling, "held.example");
	assert_false(exists("data/.filling/held.example"));
}

static void test_a_share_is_made_and_seeded_once(void **state)
{
	struct cluster_share share = share_called("once.example", "seed");
	(void)state;

	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_false(seed_is_due(data, share.name));
}

static void test_without_a_seed(void **state)
{
	struct cluster_share share = share_called("b.example", NULL);
	(void)state;
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(mode_of("data/b.example"), 0750);
	assert_false(seed_is_due(data, share.name));
}

/* share-files looks there when share-dirs makes it. */
static void test_it_is_made_while_somebody_looks(void **state)
{
	struct cluster_share share = share_called("looked-at.example", NULL);
	int ready[2], status;
	char byte;

	(void)state;
	assert_int_equal(pipe(ready), 0);
	const pid_t pid = fork();
	if (pid == 0) {
		const int fd = seed_lock(data, share.name);
		if (write(ready[1], "", 1) == 1)
			poll(NULL, 0, 100);
		seed_unlock(data, fd, share.name);
		_exit(fd < 0);
	}
	assert_int_equal(read(ready[0], &byte, 1), 1);
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(mode_of("data/looked-at.example"), 0750);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
	close(ready[0]);
	close(ready[1]);
}

/* Each removes what the other one is about to open. Being refused for that is no answer. */
static bool lock_and_unlock(unsigned times)
{
	while (times-- > 0) {
		const int fd = seed_lock(data, "busy.example");
		if (fd < 0 && errno != EWOULDBLOCK)
			return false;
		if (fd >= 0)
			seed_unlock(data, fd, "busy.example");
	}
	return true;
}

static void test_two_that_come_and_go(void **state)
{
	int status;

	(void)state;
	const pid_t pid = fork();
	if (pid == 0)
		_exit(!lock_and_unlock(20000));
	const bool fine = lock_and_unlock(20000);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(fine && status == 0);
}

static unsigned long steps;

static void stop_after(struct tree_copy *copy)
{
	(void)copy;
	steps++;
}

/* Complete files are not written again; half ones, and what the seed does not have any more, go. */
static void test_an_interrupted_copy_goes_on(void **state)
{
	struct cluster_share share = share_called("c.example", "seed");
	struct stat before, after;
	(void)state;
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	int from = open("seed", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int to = open("data/.filling/c.example/seed", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct tree_copy copy = {.owner = me, .step = stop_after};
	assert_int_equal(tree_copy(from, to, &copy), 0);
	assert_int_equal(copy.done.files, 5);
	assert_int_equal(steps, 5);
	close(from);
	close(to);
	assert_int_equal(stat("data/.filling/c.example/seed/index.php", &before), 0);
	/* As a power cut leaves one: of its full size perhaps, but not with its mode. */
	write_text("data/.filling/c.example/seed/sub/deep", "dee");
	chmod("data/.filling/c.example/seed/sub/deep", 0600);
	write_text("data/.filling/c.example/seed/sub/below/run", "??");
	chmod("data/.filling/c.example/seed/sub/below/run", 0600);
	mkdir("data/.filling/c.example/seed/gone", 0700);
	write_text("data/.filling/c.example/seed/gone/x", "x");
	assert_int_equal(symlink("/etc", "data/.filling/c.example/seed/etc"), 0);

	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	assert_int_equal(stat("data/c.example/index.php", &after), 0);
	assert_int_equal(after.st_ino, before.st_ino);
	expect_text("data/c.example/sub/deep", "deep");
	expect_text("data/c.example/sub/below/run", "#!");
	assert_false(exists("data/c.example/gone"));
	assert_false(exists("data/c.example/etc"));
	assert_true(exists("/etc/passwd"));
}

/* The machine died while the files were moved in, and the site's pages have changed some since. */
static void test_an_interrupted_move_goes_on(void **state)
{
	struct cluster_share share = share_called("d.example", "seed");
	(void)state;
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(rename("data/.filling/d.example/seed", "data/.filling/d.example/whole"),
			 0);
	mkdir("data/.filling/d.example/whole/sub", 0755);
	write_text("data/.filling/d.example/whole/sub/deep", "deep");
	write_text("data/.filling/d.example/whole/sub/more", "more");
	write_text("data/.filling/d.example/whole/index.php", "page");
	mkdir("data/d.example/sub", 0755);
	write_text("data/d.example/sub/deep", "changed");

	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	expect_text("data/d.example/sub/deep", "changed");
	expect_text("data/d.example/sub/more", "more");
	expect_text("data/d.example/index.php", "page");
	assert_false(exists("data/d.example/link")); /* the seed is not copied a second time */
	assert_false(exists("data/.filling/d.example"));
}

/* The release before made the copy under this name, beside the shares. */
static void test_what_an_earlier_release_had_begun_is_used(void **state)
{
	struct cluster_share share = share_called("e.example", "seed");
	struct stat before, after;
	(void)state;
	mkdir("data/.new-e.example", 0700);
	write_text("data/.new-e.example/index.php", "page");
	chmod("data/.new-e.example/index.php", 0640);
	assert_int_equal(stat("data/.new-e.example/index.php", &before), 0);
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_false(exists("data/.new-e.example"));
	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	assert_int_equal(stat("data/e.example/index.php", &after), 0);
	assert_int_equal(after.st_ino, before.st_ino);
	expect_text("data/e.example/sub/deep", "deep");
}

/* It is said, and tried again later; the share is there, and empty. */
static void test_no_such_seed(void **state)
{
	struct cluster_share share = share_called("f.example", "no-such-directory");
	(void)state;
	assert_int_equal(seed_make_share(data, &share, &me), 0);
	assert_int_equal(seed_fill(data, &share, me.gid), -1);
	assert_true(seed_is_due(data, share.name));
	files_site(&share)->seed = "seed";
	assert_int_equal(seed_fill(data, &share, me.gid), 0);
	expect_text("data/f.example/index.php", "page");
}

/* Both machines of the story are dead; the one that lives has a file open that it has deleted. */
/* The part of data1, which serves the share: until something was given and is done. */
static void serve_as_data1(int filling, int share)
{
	while (!complete_is_given(data, "data1"))
		usleep(1000);
	_exit(complete_recover(share, filling, "served", "data1") < 0);
}

static void test_who_serves_a_share_replaces_its_files(void **state)
{
	const struct cluster_node data1 = {.name = "data1"}, data2 = {.name = "data2"};
	const struct worker_context context = {.self = &data2, .peer = &data1};
	struct tree_merge merge = {.replace = true};
	int status = -1;

	(void)state;
	mkdir("data/served", 0755);
	mkdir("data/.filling", 0755);
	mkdir("data/.filling/served", 0755);
	mkdir("data/.filling/served/new", 0755);
	write_text("data/served/.served-by", "data2\n"); /* says the site */
	write_text("data/served/page", "old");
	write_text("data/.filling/served/new/page", "new");
	int share = tree_open(data, "served"), filling = tree_open(data, ".filling/served");
	pid_t server = fork();
	if (server == 0)
		serve_as_data1(filling, share);
	assert_int_equal(complete_move_in(filling, share, "new", &context, "nfs-a", &merge), 0);
	assert_int_equal(waitpid(server, &status, 0), server);
	assert_int_equal(status, 0);
	expect_text("data/served/page", "new");
	assert_int_equal(merge.replaced, 1);
	assert_int_equal(merge.kept, 0);

	/* What only comes to it, anybody may add. */
	mkdir("data/.filling/served/new", 0755);
	write_text("data/.filling/served/new/more", "more");
	merge = (struct tree_merge){.replace = false};
	assert_int_equal(complete_move_in(filling, share, "new", &context, "nfs-a", &merge), 0);
	expect_text("data/served/more", "more");
	close(filling);
	close(share);
	assert_int_equal(rmdir("data/.filling/served"), 0); /* nothing is left */
}

static void test_what_dead_clients_left_is_swept(void **state)
{
	static struct sweep_request request = {.count = 1};
	struct stat st;
	(void)state;
	mkdir("data/g.example", 0755);
	mkdir("data/g.example/sub", 0755);
	write_text("data/g.example/.nfs000000000001a2b300000001", "left");
	write_text("data/g.example/sub/.nfs000000000001a2b300000002", "left");
	write_text("data/g.example/sub/.nfs000000000001a2b300000003", "open");
	write_text("data/g.example/sub/.nfsnotes", "a name like others");
	write_text("data/g.example/sub/.nfs000000000001a2b30000000", "short");
	assert_int_equal(stat("data/g.example/sub/.nfs000000000001a2b300000003", &st), 0);
	request.open[0] = st.st_ino;
	int fd = open("data/g.example", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	/* What was renamed since it was looked may be open. */
	request.known_s = st.st_ctime - 10;
	assert_int_equal(sweep_tree(fd, &(struct sweep){.request = &request}), 0);
	request.known_s = st.st_ctime + 10;
	assert_int_equal(sweep_tree(fd, &(struct sweep){.request = &request}), 2);
	close(fd);
	assert_false(exists("data/g.example/.nfs000000000001a2b300000001"));
	expect_text("data/g.example/sub/.nfs000000000001a2b300000003", "open");
	assert_true(exists("data/g.example/sub/.nfsnotes"));
	assert_true(exists("data/g.example/sub/.nfs000000000001a2b30000000"));
}

/* Each takeover added a walk over all directories, which went on after the address had left. */
static void test_a_sweep_ends_when_its_address_leaves_or_a_newer_one_begins(void **state)
{
	static struct sweep_request request = {.address = "nfs", .known_s = INT64_MAX};
	char path[64];

	(void)state;
	assert_int_equal(mkdir("wide", 0755) | mkdir("cluster", 0755) |
				 setenv("SUPERVISOR_RUN", root, 1),
			 0);
	for (int i = 0; i < 30; i++) {
		snprintf(path, sizeof(path), "wide/%d", i);
		assert_int_equal(mkdir(path, 0755), 0);
		snprintf(path, sizeof(path), "wide/%d/.nfs%024d", i, i);
		write_text(path, "left");
	}
	const int fd = tree_open(AT_FDCWD, "wide");
	sweep_prepare();
	struct sweep sweep = sweep_begin(&request, 0);
	const unsigned long first = sweep_tree(fd, &sweep);
	assert_in_range(first, 1, 10);

	serving_begin("nfs");
	sweep = sweep_begin(&request, 0);
	const pid_t newer = fork();
	if (newer == 0)
		_exit(sweep_begin(&request, 0).ended);
	waitpid(newer, NULL, 0);
	assert_int_equal(sweep_tree(fd, &sweep), 0);

	sweep = sweep_begin(&request, 0);
	assert_int_equal(sweep_tree(fd, &sweep), 30 - first);
	close(fd);
}

static void test_a_sweep_stays_in_its_site(void **state)
{
	static struct sweep_request request = {.known_s = INT64_MAX};
	(void)state;
	mkdir("data/h.example", 0755);
	mkdir("data/neighbour", 0755);
	write_text("data/neighbour/.nfs000000000001a2b300000001", "open");
	assert_int_equal(symlink("../neighbour", "data/h.example/link"), 0);
	assert_int_equal(mkfifo("data/h.example/.nfs000000000001a2b300000002", 0644), 0);
	int fd = tree_open(data, "h.example");
	assert_int_equal(sweep_tree(fd, &(struct sweep){.request = &request}), 0);
	close(fd);
	expect_text("data/neighbour/.nfs000000000001a2b300000001", "open");
}

/* As Linux 6.1 writes them. */
static void test_a_clients_open_files(void **state)
{
	(void)state;
	assert_int_equal(
		sweep_read("- 0x0100000037b5926713bd0a2d01000000: { type: open, access: rw, deny: "
			   "--, superblock: \"93:00:77313\", filename: \"sub/.nfs0000\", owner: "
			   "\"open id:\\x00\" }\n"),
		77313);
	assert_int_equal(sweep_read("- 0x01: { type: deleg, access: r, superblock: "
				    "\"93:00:77313\", filename: \"index.php\" }\n"),
			 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_share_is_there_before_its_seed),
		cmocka_unit_test(test_the_other_node_cannot_remove_what_this_one_has_locked),
		cmocka_unit_test(test_a_share_is_made_and_seeded_once),
		cmocka_unit_test(test_without_a_seed),
		cmocka_unit_test(test_it_is_made_while_somebody_looks),
		cmocka_unit_test(test_two_that_come_and_go),
		cmocka_unit_test(test_an_interrupted_copy_goes_on),
		cmocka_unit_test(test_an_interrupted_move_goes_on),
		cmocka_unit_test(test_what_an_earlier_release_had_begun_is_used),
		cmocka_unit_test(test_no_such_seed),
		cmocka_unit_test(test_who_serves_a_share_replaces_its_files),
		cmocka_unit_test(test_what_dead_clients_left_is_swept),
		cmocka_unit_test(test_a_sweep_stays_in_its_site),
		cmocka_unit_test(test_a_sweep_ends_when_its_address_leaves_or_a_newer_one_begins),
		cmocka_unit_test(test_a_clients_open_files),
	};
	return cmocka_run_group_tests_name("share_files", tests, set_up, tear_down);
}
