/* Each awake site probed the file server every two seconds, and all of them reacted to a takeover. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/nfs/share/watcher.h"

static bool has_event(int fd)
{
	return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 1;
}

static void there_is_always_exactly_one_watcher(void **state)
{
	char fifo[] = "/tmp/watcher-XXXXXX";
	int fd[3];

	(void)state;
	close(mkstemp(fifo));
	unlink(fifo);
	for (size_t i = 0; i < 3; i++)
		assert_int_equal(watcher_elect(fifo, &fd[i]), i == 0);
	for (size_t next = 1; next < 3; next++) {
		assert_false(has_event(fd[next]));
		close(fd[next - 1]);
		assert_true(has_event(fd[next]));
		close(fd[next]);
		assert_true(watcher_elect(fifo, &fd[next]));
	}
	unlink(fifo);
}

static void after_an_error_each_process_watches(void **state)
{
	(void)state;
	assert_true(watcher_elect("/dev/null/fifo", &(int){0}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(there_is_always_exactly_one_watcher),
		cmocka_unit_test(after_an_error_each_process_watches),
	};

	return cmocka_run_group_tests_name("share watcher", tests, NULL, NULL);
}
