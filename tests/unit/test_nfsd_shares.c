/* A server marks its shares, and waits for no client meanwhile: once it could not stop for that, and a
 * planned move left a site without files for 20 s. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "services/nfs/nfsd/shares.c"
#include "src/base/small_file.h"

#define MARK  "a.example/" SERVED_BY
#define DRAFT MARK ".data2"

static char root[] = "/tmp/test-nfsd-shares-XXXXXX";
static struct cluster cluster;
static struct cluster_share sites[3] = {{.name = "a.example", .address = &cluster.address[0]}};
static struct cluster cluster = {
	.share_count = 1, .share = sites, .certificates = &sites[1], .ssh = &sites[2]};
static const struct exports exports = {
	.cluster = &cluster, .address = &cluster.address[0], .root = root};

static int channels[EXPORTS_CACHES] = {-1, -1, -1};

static bool served_by(const char *node)
{
	struct shares shares = {.exports = &exports, .node = node, .channel = channels};

	return shares_look(&shares);
}

static const char *mark(void)
{
	static char text[NAME_BYTES];

	assert_true(small_file_read(AT_FDCWD, MARK, text, sizeof(text)) > 0);
	return text;
}

/* A delegation is a lease of the server's kernel. */
static void a_mark_that_a_client_holds_is_asked_back_and_changed_later(void **state)
{
	(void)state;
	assert_true(served_by("data1"));
	const int client = open(MARK, O_RDONLY);
	assert_int_equal(fcntl(client, F_SETLEASE, F_RDLCK), 0);
	assert_false(served_by("data2"));
	assert_int_equal(fcntl(client, F_GETLEASE), F_UNLCK);
	assert_string_equal(mark(), "data1\n");
	close(client);
	assert_true(served_by("data2"));
	assert_string_equal(mark(), "data2\n");
}

static void a_pipe_that_a_site_has_made_holds_up_nobody(void **state)
{
	(void)state;
	unlink(MARK);
	assert_int_equal(mkfifo(MARK, 0644), 0);
	assert_true(served_by("data1"));
	assert_string_equal(mark(), "data1\n");
	assert_int_equal(mkfifo(DRAFT, 0644), 0);
	assert_true(served_by("data2"));
}

static void a_question_of_the_kernel_comes_before_the_marks(void **state)
{
	(void)state;
	channels[EXPORTS_HANDLE] = open("/dev/zero", O_RDONLY);
	assert_false(served_by("data1"));
	close(channels[EXPORTS_HANDLE]);
	channels[EXPORTS_HANDLE] = -1;
	assert_true(served_by("data1"));
}

static bool is_exported(const struct exports *server, const char *site)
{
	static struct exports_line line[EXPORTS_CACHES];
	char question[EXPORTS_LINE_BYTES];
	bool yes[EXPORTS_CACHES];

	for (enum exports_cache cache = EXPORTS_EXPORT; cache <= EXPORTS_HANDLE; cache++) {
		assert_true(exports_question(server, cache, "php", site, question));
		assert_true(exports_answer(server, cache, question, strlen(question), false,
					   &line[cache]));
		yes[cache] = line[cache].length > strlen(question) + strlen(" 2147483647\n");
	}
	assert_int_equal(yes[EXPORTS_EXPORT], yes[EXPORTS_HANDLE]);
	return yes[EXPORTS_EXPORT];
}

/* Its client would repeat the request that has crashed the last two servers. */
static void a_new_server_refuses_a_fatal_site_until_it_is_resumed(void **state)
{
	static struct cluster_share three[5] = {
		{.name = "fatal"}, {.name = "suspended"}, {.name = "neighbour"}};
	static struct cluster big = {.share_count = 3,
				     .share = three,
				     .certificates = &three[3],
				     .ssh = &three[4],
				     .node_count = 1,
				     .node = {{.role = "php"}}};
	static struct shares shares;
	static const struct exports server = {&big, &big.address[0], root, &shares.refused};
	const struct fault crash = {1000, FAULT_CRASH, exports_share_id("fatal")};
	struct faults faults = {.page = {{.fault = {crash}}, {.fault = {crash}}}};
	(void)state;

	shares.exports = &server;
	three[0].address = three[1].address = three[2].address = server.address;
	three[1].suspended = SITE_SUSPENDED;
	shares_refuse_fatal(&shares, &faults, 1000);
	shares_admit(&shares, &faults, 1000);
	assert_false(is_exported(&server, "fatal"));
	assert_false(is_exported(&server, "suspended"));
	assert_true(is_exported(&server, "neighbour"));

	three[0].suspended = three[2].suspended = SITE_SUSPENDED;
	faults_add(&faults.page[0], faults_next(&faults, FAULT_SUSPENDED, crash.export, 1000));
	shares_admit(&shares, &faults, 1000);
	assert_false(is_exported(&server, "fatal"));
	assert_true(is_exported(&server, "neighbour")); /* its clients may have data to write */

	three[0].suspended = SITE_SERVED;
	shares.seen[0] = true;
	shares_admit(&shares, &faults, 1000);
	assert_true(is_exported(&server, "fatal"));
	assert_false(shares.seen[0]); /* so the kernel will be told */
	assert_false(is_exported(&server, "suspended"));
}

static int set_up(void **state)
{
	(void)state;
	signal(SIGIO, SIG_IGN); /* the holder of a lease is told by it */
	return !mkdtemp(root) || chdir(root) < 0 || mkdir("a.example", 0755) < 0;
}

static int tear_down(void **state)
{
	(void)state;
	unlink(MARK);
	unlink(DRAFT);
	return rmdir("a.example") < 0 || rmdir(root) < 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_mark_that_a_client_holds_is_asked_back_and_changed_later),
		cmocka_unit_test(a_question_of_the_kernel_comes_before_the_marks),
		cmocka_unit_test(a_pipe_that_a_site_has_made_holds_up_nobody),
		cmocka_unit_test(a_new_server_refuses_a_fatal_site_until_it_is_resumed),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
