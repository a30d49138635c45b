/* Which sessions are removed: by age, by what the site says, and by how far the clock can be
 * believed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/sites/share-files/old-sessions.c"

#include "services/php/php-cgi/feature.h"

enum { HOUR = 3600, DAY = 24 * HOUR, NOW = 2000000000 };

static char root[] = "/tmp/test-old-sessions-XXXXXX";
static const struct cluster_address here = {.name = "nfs-a"}, elsewhere = {.name = "nfs-b"};
static struct cluster_share share = {.name = "a.example", .address = &here};

static void put(const char *path, const char *text, time_t used)
{
	const struct timespec times[2] = {{.tv_sec = used}, {.tv_sec = used}};
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(futimens(fd, times), 0);
	close(fd);
}

static int set_up(void **state)
{
	(void)state;
	if (!mkdtemp(root) || chdir(root) < 0)
		return -1;
	if (mkdir("cluster", 0755) < 0 || setenv("SUPERVISOR_RUN", root, 1) < 0)
		return -1;
	serving_begin(here.name);
	return mkdir("a.example", 0755) < 0 || mkdir("a.example/.sessions", 0700) < 0 ||
	       mkdir("a.example/forum", 0755) < 0;
}

static int tear_down(void **state)
{
	char command[64];
	(void)state;
	snprintf(command, sizeof(command), "rm -rf '%s'", root);
	return system(command);
}

#define SESSION(name) "a.example/.sessions/sess_" name

/* One look at the share, by a clock that is right or not, after `watched_s` of service. */
static void look(bool right, uint64_t watched_s)
{
	int root_fd = open(root, O_RDONLY | O_DIRECTORY);
	char since[24];

	snprintf(since, sizeof(since), "%llu",
		 (unsigned long long)(loop_now_ms() - watched_s * 1000));
	put("cluster/serving@nfs-a", since, NOW);
	look_at_share(&share, root_fd, (struct session_clock){.now = NOW, .right = right});
	close(root_fd);
}

static bool there(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0;
}

static void removes_what_is_old_and_nothing_else(void **state)
{
	(void)state;
	put(SESSION("old"), "", NOW - 25 * HOUR);
	put(SESSION("new"), "", NOW - 23 * HOUR);
	put(SESSION("future"), "", NOW + DAY);
	put("a.example/.sessions/note", "", NOW - 99 * DAY);
	put("a.example/.sessions/phpAb1x9Z", "an upload", NOW - 25 * HOUR);
	assert_int_equal(symlink("/etc/passwd", SESSION("link")), 0);
	look(true, 0);
	assert_false(there(SESSION("old")) || there("a.example/.sessions/phpAb1x9Z"));
	assert_true(there(SESSION("new")) && there(SESSION("future")) && there(SESSION("link")) &&
		    there("a.example/.sessions/note"));
}

static void leaves_a_share_alone_that_another_node_serves(void **state)
{
	(void)state;
	put(SESSION("old"), "", NOW - 99 * DAY);
	share.address = &elsewhere;
	look(true, 0);
	assert_true(there(SESSION("old")));
	share.address = &here;
}

/* An old one came with a backup, or the site's owner wrote what he liked. */
static void does_not_go_by_what_the_site_says_of_who_serves_it(void **state)
{
	(void)state;
	put("a.example/.served-by", "data2\n", NOW);
	put(SESSION("old"), "", NOW - 99 * DAY);
	look(true, 0);
	assert_false(there(SESSION("old")));
}

static void respects_what_the_site_says(void **state)
{
	static char setting[] = "session.gc_maxlifetime=172800", *words[] = {setting, NULL};

	(void)state;
	put(SESSION("two"), "", NOW - 47 * HOUR);
	put(SESSION("nine"), "", NOW - 9 * DAY);
	php_site(&share)->ini = (struct words){words, 1};
	put("a.example/forum/.user.ini", "; for the forum\n session.gc_maxlifetime = \"864000\"\n",
	    NOW);
	look(true, 0);
	assert_true(there(SESSION("two")) && there(SESSION("nine")));
	assert_int_equal(unlink("a.example/forum/.user.ini"), 0);
	look(true, 0);
	assert_true(there(SESSION("two")));
	assert_false(there(SESSION("nine")));
	php_site(&share)->ini = (struct words){0};
	look(true, 0);
	assert_false(there(SESSION("two")));
}

static void removes_what_uploads_have_left(void **state)
{
	(void)state;
	assert_int_equal(mkdir("a.example/" PARTIAL, 0700), 0);
	put("a.example/" PARTIAL "/film.0a1b2c3d", "", NOW - 8 * DAY);
	put("a.example/" PARTIAL "/.film.Xy12ab", "", NOW - 8 * DAY);
	put("a.example/" PARTIAL "/new", "", NOW - 6 * DAY);
	look(true, 0);
	assert_false(there("a.example/" PARTIAL "/film.0a1b2c3d") ||
		     there("a.example/" PARTIAL "/.film.Xy12ab"));
	assert_true(there("a.example/" PARTIAL "/new"));
}

/* The site has planted links to its neighbour, and a FIFO for its settings. */
static void follows_no_link_and_waits_for_no_fifo(void **state)
{
	(void)state;
	assert_int_equal(mkdir("b.example", 0755), 0);
	put("b.example/sess_old", "", NOW - 99 * DAY);
	assert_int_equal(rename("a.example", "aside"), 0);
	assert_int_equal(mkdir("a.example", 0755), 0);
	assert_int_equal(symlink("../b.example", "a.example/.sessions"), 0);
	assert_int_equal(symlink("../b.example", "a.example/" PARTIAL), 0);
	assert_int_equal(mkfifo("a.example/.user.ini", 0644), 0);
	look(true, 0);
	assert_true(there("b.example/sess_old"));
	assert_int_equal(rename("a.example", "planted"), 0);
	assert_int_equal(rename("aside", "a.example"), 0);
}

/* A machine that lives in another year took the address over: all sessions seem old to it. */
static void a_wrong_clock_removes_only_what_it_saw_unused(void **state)
{
	(void)state;
	put(SESSION("a"), "", NOW - 365 * DAY);
	look(false, 23 * HOUR);
	assert_true(there(SESSION("a")));
	look(false, 25 * HOUR);
	assert_false(there(SESSION("a")));
	/* Another one has served it meanwhile. */
	put(SESSION("a"), "", NOW - 365 * DAY);
	look(false, 0);
	assert_true(there(SESSION("a")));
	/* Nor does what was seen before its clock jumped count. */
	forget_after_jump(NOW);
	steady_ms = 1;
	forget_after_jump(NOW + 1);
	assert_int_equal(steady_ms, 1);
	forget_after_jump(NOW + DAY);
	assert_true(steady_ms > 1);
	steady_ms = 0;
}

/* A new server took three cluster locks for each session of each site, and again every hour. */
static void a_large_folder_waits_after_a_takeover_and_is_read_less_often(void **state)
{
	const struct cluster cluster = {.share = &share, .share_count = 1};
	const struct worker_context context = {.cluster = &cluster};
	struct site_plan plan = {.passes = 3};
	char path[64];
	struct stat st;

	(void)state;
	put("linked", "", 1);
	for (int i = 0; i < FILES_AN_HOUR + FEW_FILES; i++) {
		snprintf(path, sizeof(path), SESSION("%d"), i);
		assert_int_equal(link("linked", path), 0);
	}
	look(true, 60);
	assert_int_equal(stat("linked", &st), 0);
	assert_in_range(st.st_nlink, FILES_AN_HOUR + 1, FILES_AN_HOUR + FEW_FILES / 2);

	put("linked", "", time(NULL));
	share.address = &elsewhere;
	look(true, 2 * HOUR); /* only sets the time of service */
	share.address = &here;
	for (int hour = 0; hour < 2; hour++)
		look_at_all(&context, root, &plan);
	assert_int_equal(plan.passes, 2);
}

static void reads_settings_as_php_does(void **state)
{
	static const struct {
		const char *text;
		uint64_t lifetime;
	} cases[] = {
		{"", 0},
		{"session.gc_maxlifetime", 0},
		{"session.gc_maxlifetime=5", 5},
		{"\tsession.gc_maxlifetime\t= 3K ; a comment", 3072},
		{";session.gc_maxlifetime=7\nsession.gc_maxlifetime_x=8", 0},
		{"session.gc_maxlifetime=9\nsession.gc_maxlifetime='4'", 9},
		{"session.gc_maxlifetime=99999999999999999999999G", 100ull * 365 * DAY},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(session_lifetime(cases[i].text, strlen(cases[i].text)),
				 cases[i].lifetime);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(removes_what_is_old_and_nothing_else),
		cmocka_unit_test(leaves_a_share_alone_that_another_node_serves),
		cmocka_unit_test(does_not_go_by_what_the_site_says_of_who_serves_it),
		cmocka_unit_test(respects_what_the_site_says),
		cmocka_unit_test(removes_what_uploads_have_left),
		cmocka_unit_test(follows_no_link_and_waits_for_no_fifo),
		cmocka_unit_test(a_wrong_clock_removes_only_what_it_saw_unused),
		cmocka_unit_test(a_large_folder_waits_after_a_takeover_and_is_read_less_often),
		cmocka_unit_test(reads_settings_as_php_does),
	};
	return cmocka_run_group_tests_name("old_sessions", tests, set_up, tear_down);
}
