/* A share's server whose answers stay away, and which is announced: somebody must ask who does not
 * hang with the old one. Hanging is a child that is stopped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/nfs/share/server_probe.c"

#define PATIENCE_MS 60000

static void expect_answer(struct server_probe *probe)
{
	struct pollfd wait = {.fd = probe->answers, .events = POLLIN};

	assert_int_equal(poll(&wait, 1, PATIENCE_MS), 1);
	assert_int_equal(server_probe_hear(probe), 1);
}

static void hang(struct server_probe *probe)
{
	int status;

	assert_int_equal(kill(probe->child, SIGSTOP), 0);
	assert_int_equal(waitpid(probe->child, &status, WUNTRACED), probe->child);
	assert_true(WIFSTOPPED(status));
	/* It may have asked already: then nobody has heard the answer. */
	struct pollfd wait = {.fd = probe->answers, .events = POLLIN};
	char bytes[64];
	if (poll(&wait, 1, 0) == 1)
		assert_true(read(probe->answers, bytes, sizeof(bytes)) > 0);
}

static void test_a_server_that_answers_is_asked_by_the_same_child(void **state)
{
	struct server_probe probe;
	(void)state;

	server_probe_start(&probe, "/", false);
	const pid_t child = probe.child;
	expect_answer(&probe);
	assert_false(server_probe_ask(&probe));
	expect_answer(&probe);
	assert_int_equal(probe.child, child);
	server_probe_stop(&probe);
}

/* The sick server announces itself while its disk hangs, as it does every few seconds; the healthy
 * one does soon after. */
static void test_each_announcement_of_a_silent_server_is_followed(void **state)
{
	struct server_probe probe;
	(void)state;

	server_probe_start(&probe, "/", false);
	expect_answer(&probe);
	hang(&probe);
	probe.heard_ms -= SERVER_PROBE_INTERVAL_MS + ANSWER_MS + 1;
	const pid_t first = probe.child;
	assert_true(server_probe_ask(&probe));
	hang(&probe);
	assert_true(server_probe_ask(&probe));
	expect_answer(&probe);
	assert_false(server_probe_ask(&probe));
	/* Killed while it asks, it would take the mount with it. Answered, it ends by itself. */
	assert_int_equal(waitpid(first, NULL, WNOHANG), 0);
	assert_int_equal(kill(first, SIGCONT), 0);
	assert_int_equal(waitpid(first, NULL, 0), first);
	server_probe_stop(&probe);
}

static void test_only_so_many_wait(void **state)
{
	struct server_probe probe;
	(void)state;

	server_probe_start(&probe, "/", false);
	expect_answer(&probe);
	probe.heard_ms -= SERVER_PROBE_INTERVAL_MS + ANSWER_MS + 1;
	for (unsigned i = 0; i < SERVER_PROBES_EARLIER; i++) {
		hang(&probe);
		assert_true(server_probe_ask(&probe));
	}
	hang(&probe);
	assert_false(server_probe_ask(&probe));
	server_probe_stop(&probe);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_server_that_answers_is_asked_by_the_same_child),
		cmocka_unit_test(test_each_announcement_of_a_silent_server_is_followed),
		cmocka_unit_test(test_only_so_many_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
