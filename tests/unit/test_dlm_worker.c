/* The lock manager's control process when it cannot go on: what it leaves undone, and whom it asks.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "services/storage/dlm/link.h"
#include "services/storage/dlm/saved.h"

#define SHOWN 42 /* exit code */

static int save_result;
#define saved_write(message)	       (save_result)
#define link_show(link, name, machine) exit(SHOWN)
#include "services/storage/dlm/dlm.c"
#include "src/base/run_directory.h"

static char directory[] = "/tmp/test-dlm-worker-XXXXXX";

static int set_up(void **state)
{
	(void)state;
	return mkdtemp(directory) ? setenv("SUPERVISOR_RUN", directory, 1) : -1;
}

static int tear_down(void **state)
{
	char path[PATH_MAX];

	(void)state;
	unlink(run_path(path, FENCE_SOCKET_NAME));
	return rmdir(directory);
}

/* How a process ends that is to do this. */
static int end_of(enum control_do first, enum control_do second)
{
	static struct cluster_node peer = {.name = "data2", .id = 2};
	static struct dlm dlm = {.context.peer = &peer};
	const struct control_actions actions = {.count = 2,
						.action = {{.what = first}, {.what = second}}};
	int status = -1;
	pid_t pid = fork();

	if (pid == 0) {
		control_init(&dlm.control, VIEW_LOW, VIEW_HIGH);
		strcpy(dlm.control.lockspace[0].name, "A5F2");
		perform(&dlm, &actions);
		_exit(0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

/* The next process would go back on what the peer had been shown. */
static void nothing_is_shown_that_was_not_kept(void **state)
{
	(void)state;
	save_result = 0;
	assert_int_equal(end_of(CONTROL_SAVE, CONTROL_SHOW), SHOWN);
	save_result = -1;
	assert_int_equal(end_of(CONTROL_SAVE, CONTROL_SHOW), 1);
}

/* It ended, was started anew, and so on for ever, with the filesystem's locks halted. */
static void who_was_excluded_asks_for_a_reset(void **state)
{
	(void)state;
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	struct fence_question question = {0};

	assert_int_equal(end_of(CONTROL_EXCLUDED, CONTROL_SHOW), 1); /* nobody listens yet */
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/" FENCE_SOCKET_NAME, directory);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(end_of(CONTROL_EXCLUDED, CONTROL_SHOW), 1);
	int client = accept(fd, NULL, NULL);
	assert_int_equal(recv(client, &question, sizeof(question), 0), sizeof(question));
	assert_int_equal(question.magic, FENCE_LOCAL_MAGIC);
	assert_int_equal(question.kind, FENCE_CLIENT_LOST);
	close(client);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_shown_that_was_not_kept),
		cmocka_unit_test(who_was_excluded_asks_for_a_reset),
	};
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
