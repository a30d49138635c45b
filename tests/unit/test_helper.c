/* A check or a probe is killed as soon as that is asked for, however young it is. */
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "src/init/helper.h"
#include "src/init/supervise.h"

#define TRIES	   50
#define DEADLINE_S 60

static struct config config;
static struct supervisor sv = {
	.config = &config, .cgroups.fd = -1, .run_dir = "/nowhere", .self_fd = -1};

static void ended(struct helper *helper)
{
	(void)helper;
}

/*
 * It was once killed by its process group alone, which it makes itself: who was stopped in that
 * very moment had a check that nobody ended, and waited for it for ever. On one processor a child
 * seldom runs before its parent has gone on.
 */
static void test_it_is_killed_before_it_has_a_group_of_its_own(void **state)
{
	cpu_set_t one;
	char *words[] = {"/bin/sleep", "1000", NULL};
	const struct command command = {.argv = {words, 2}};
	const struct service_def service = {.name = "s", .instance = "", .pool = -1};
	const struct helper_run run = {.service = &service, .command = &command};
	struct helper helper;
	const char *what;
	int status;

	(void)state;
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
	assert_int_equal(loop_init(&sv.loop), 0);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &sv.nofile), 0);
	alarm(DEADLINE_S);
	for (int i = 0; i < TRIES; i++) {
		helper_init(&helper, &sv, NULL, "s", "check", ended);
		assert_int_equal(helper_start(&helper, &run, &what), 0);
		pid_t pid = helper.pid;
		helper_kill(&helper);
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
		assert_true(helper_reaped(&helper, pid, status));
		/* Its sweep, a child as well, finds nothing. */
		while (helper.running) {
			pid = wait(&status);
			assert_true(helper_reaped(&helper, pid, status));
		}
		assert_false(helper.good);
	}
	alarm(0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_it_is_killed_before_it_has_a_group_of_its_own),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
