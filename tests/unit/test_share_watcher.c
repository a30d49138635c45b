/* Each awake site probed the file server every two seconds, and all of them reacted to a takeover. */
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/nfs/share/watcher.h"

static void the_next_process_watches_when_the_first_has_ended(void **state)
{
	char path[] = "/tmp/watcher-XXXXXX";
	int status = 0;

	(void)state;
	close(mkstemp(path));
	const pid_t first = fork();
	if (first == 0)
		_exit(watcher_elect(path) < 0 && raise(SIGSTOP));
	waitpid(first, &status, WUNTRACED);
	struct pollfd end = {.fd = watcher_elect(path), .events = POLLIN};
	const int early = poll(&end, 1, 0);
	kill(first, SIGKILL);
	assert_true(WIFSTOPPED(status) && end.fd >= 0 && early == 0);
	assert_int_equal(poll(&end, 1, -1), 1);
	assert_int_equal(watcher_elect(path), -1);
	unlink(path);
}

static void after_an_error_each_process_watches(void **state)
{
	(void)state;
	assert_int_equal(watcher_elect("/dev/null/lock"), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_next_process_watches_when_the_first_has_ended),
		cmocka_unit_test(after_an_error_each_process_watches),
	};

	return cmocka_run_group_tests_name("share watcher", tests, NULL, NULL);
}
