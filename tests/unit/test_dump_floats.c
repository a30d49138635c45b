/* The relay of a dump connects to the server as root, and any process can reach its socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "services/sites/database/dump_floats.h"
#include "tests/unit/scratch_directory.h"

static bool reaches_server(pid_t writer)
{
	struct sockaddr_un address = {AF_UNIX, "server"};
	socklen_t bytes = sizeof(address);
	char name[FLOATS_SOCKET_BYTES];
	const int listener = dump_floats_listen(name);
	struct pollfd ends[] = {{.fd = socket(AF_UNIX, SOCK_STREAM, 0), .events = POLLIN},
				{.fd = socket(AF_UNIX, SOCK_STREAM, 0), .events = POLLIN}};

	assert_int_equal(bind(ends[0].fd, (struct sockaddr *)&address, bytes), 0);
	assert_int_equal(listen(ends[0].fd, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &bytes), 0);
	assert_int_equal(connect(ends[1].fd, (struct sockaddr *)&address, bytes), 0);
	const pid_t relay =
		dump_floats_relay(listener, writer, &(struct database){.socket = "server"});
	assert_true(relay > 0);
	poll(ends, 2, -1);
	kill(relay, SIGKILL);
	client_ended_well(relay);
	close(listener);
	close(ends[0].fd);
	close(ends[1].fd);
	unlink("server");
	return ends[0].revents != 0;
}

static void only_the_writer_reaches_the_server(void **state)
{
	(void)state;
	assert_true(reaches_server(getpid()));
	assert_false(reaches_server(getpid() + 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_the_writer_reaches_the_server, enter, leave),
	};

	return cmocka_run_group_tests_name("dump floats", tests, NULL, NULL);
}
