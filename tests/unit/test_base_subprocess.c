/* Child processes, with real programs. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cmocka.h>

#include "src/base/subprocess.h"

#define SHELL(command) ((char *const[]){"/bin/sh", "-c", command, NULL})

static void test_how_a_child_ended(void **state)
{
	(void)state;
	assert_int_equal(subprocess_run(SHELL("exit 3")), 3);
	assert_int_equal(subprocess_run(SHELL("kill -9 $$")), 128 + SIGKILL);
	assert_int_equal(subprocess_run((char *const[]){"/no/such/program", NULL}), 127);
}

static int return_number(const void *number)
{
	return *(const int *)number;
}

static void test_a_failed_start_does_not_collect_another_child(void **state)
{
	const pid_t other = subprocess_call(return_number, &(int){5});

	(void)state;
	errno = EAGAIN;
	assert_int_equal(subprocess_wait(-1), -1);
	assert_int_equal(errno, EAGAIN);
	assert_int_equal(subprocess_wait(other), 5);
}

static int enter(const void *directory)
{
	return chdir(directory);
}

static void test_what_a_program_is_given(void **state)
{
	int input[2];
	char text[64];

	(void)state;
	assert_true(pipe(input) == 0 && write(input[1], "in\n", 3) == 3);
	const struct subprocess program = {
		.argv = (char *const[]){"name", "-c", "read x; echo $0 $x $A $(pwd)", NULL},
		.path = "/bin/sh",
		.environment = (char *const[]){"A=b", NULL},
		.input = input[0],
		.prepare = enter,
		.context = "/proc"};
	assert_int_equal(subprocess_capture(&program, text, sizeof(text)), 0);
	assert_string_equal(text, "name in b /proc\n");
	close(input[0]);
	close(input[1]);
}

/* Callers drop privileges in prepare(). */
static void test_a_program_does_not_run_if_its_preparation_fails(void **state)
{
	struct subprocess program = {
		.argv = SHELL("echo ran"), .prepare = enter, .context = "/no/such"};
	char text[64];

	(void)state;
	assert_int_equal(subprocess_capture(&program, text, sizeof(text)), 127);
	assert_string_equal(text, "");
	program = (struct subprocess){.argv = program.argv, .input = -1};
	assert_int_equal(subprocess_capture(&program, text, sizeof(text)), 127);
}

static void test_endless_output_is_cut(void **state)
{
	char text[6];

	(void)state;
	assert_true(subprocess_capture_quietly(SHELL("while echo y; do :; done"), text,
					       sizeof(text)) >= 0);
	assert_string_equal(text, "y\ny\ny");
}

/* 1: it is killed with its parent. 2: SIGUSR1 is not blocked. */
static int flags_seen_by_child(unsigned flags)
{
	const pid_t pid = subprocess_fork(flags);
	sigset_t blocked;
	int number = 0;

	if (pid != 0)
		return subprocess_wait(pid);
	prctl(PR_GET_PDEATHSIG, &number);
	sigprocmask(SIG_BLOCK, NULL, &blocked);
	_exit((number == SIGKILL) + 2 * !sigismember(&blocked, SIGUSR1));
}

static void test_each_flag_acts_alone(void **state)
{
	sigset_t one;

	(void)state;
	sigemptyset(&one);
	sigaddset(&one, SIGUSR1);
	sigprocmask(SIG_BLOCK, &one, NULL);
	assert_int_equal(flags_seen_by_child(0), 0);
	assert_int_equal(flags_seen_by_child(SUBPROCESS_TIED), 1);
	assert_int_equal(flags_seen_by_child(SUBPROCESS_UNBLOCK), 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_how_a_child_ended),
		cmocka_unit_test(test_a_failed_start_does_not_collect_another_child),
		cmocka_unit_test(test_what_a_program_is_given),
		cmocka_unit_test(test_a_program_does_not_run_if_its_preparation_fails),
		cmocka_unit_test(test_endless_output_is_cut),
		cmocka_unit_test(test_each_flag_acts_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
