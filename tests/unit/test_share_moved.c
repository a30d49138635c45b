/* What an NFS client does when its server announces itself. */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/nfs/share/moved.h"
#include "services/nfs/share/silence.h"
#include "src/kernel/tcp_abort.h"

/* A planned move gave 503: the old server's last announcement had used up the new one's time. */
static void a_new_server_gets_its_own_time_and_a_stuck_one_does_not(void **state)
{
	struct silence silence = {1000, 1000, silence_limit_ms(1000)};

	(void)state;
	silence_announced(&silence, 1200);
	silence_announced(&silence, 5400);
	assert_int_equal(silence.since_ms, 5400);
	silence_announced(&silence, 7000);
	assert_int_equal(silence.since_ms, 5400);
	silence.limit_ms = silence_limit_ms(6000); /* the takeover begins only after the lease */
	silence_announced(&silence, 9000);
	assert_int_equal(silence.since_ms, 9000);
}

static struct tcp_info info_of(int fd)
{
	struct tcp_info info = {0};

	getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)});
	return info;
}

static int connected(const struct sockaddr_in *server)
{
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(connect(fd, (const struct sockaddr *)server, sizeof(*server)), 0);
	return fd;
}

static int listening(struct sockaddr_in *server)
{
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	*server = (struct sockaddr_in){.sin_family = AF_INET,
				       .sin_addr = {htonl(INADDR_LOOPBACK + 1)}};
	assert_int_equal(bind(fd, (struct sockaddr *)server, sizeof(*server)), 0);
	assert_int_equal(listen(fd, 4), 0);
	getsockname(fd, (struct sockaddr *)server, &(socklen_t){sizeof(*server)});
	return fd;
}

static void only_a_connection_that_sends_in_vain_is_cut(void **state)
{
	struct sockaddr_in server;
	const struct sock_fprog drop = {1, &(struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0)};
	const int listener = listening(&server);

	(void)state;
	connected(&server);
	close(accept(listener, NULL, NULL));
	if (tcp_abort(server.sin_addr, ntohs(server.sin_port), false) < 0) {
		puts("skipped: destroying a socket needs root and CONFIG_INET_DIAG_DESTROY");
		skip();
	}
	const int stalled = connected(&server), deaf = accept(listener, NULL, NULL);
	const int well = connected(&server);
	assert_int_equal(setsockopt(deaf, SOL_SOCKET, SO_ATTACH_FILTER, &drop, sizeof(drop)), 0);
	assert_int_equal(write(stalled, "x", 1), 1);
	while (info_of(stalled).tcpi_retransmits == 0)
		poll(NULL, 0, 50);
	assert_int_equal(moved_cut(server.sin_addr, ntohs(server.sin_port)), 1);
	assert_int_equal(info_of(stalled).tcpi_state, TCP_CLOSE);
	assert_int_equal(info_of(well).tcpi_state, TCP_ESTABLISHED);
}

/* A paused node resumed, acknowledged a request and reset itself. The client waited for a minute. */
static void a_connection_that_its_server_has_forgotten_ends(void **state)
{
	struct sockaddr_in server;
	const int listener = listening(&server);
	const int idle = connected(&server), forgetful = accept(listener, NULL, NULL);
	const int well = connected(&server), slow = accept(listener, NULL, NULL);
	char byte;

	(void)state;
	assert_int_equal(write(idle, "?", 1) + write(well, "?", 1), 2);
	while (info_of(idle).tcpi_unacked != 0)
		poll(NULL, 0, 10);
	/* In this mode it closes without a packet. */
	if (setsockopt(forgetful, IPPROTO_TCP, TCP_REPAIR, &(int){1}, sizeof(int)) < 0) {
		puts("skipped: TCP_REPAIR and raw sockets need root");
		skip();
	}
	close(forgetful);
	moved_cut(server.sin_addr, ntohs(server.sin_port));
	assert_int_equal(info_of(idle).tcpi_state, TCP_ESTABLISHED);
	moved_tickle(server.sin_addr, ntohs(server.sin_port));
	assert_int_equal(poll(&(struct pollfd){idle, POLLIN, 0}, 1, 10000), 1);
	assert_int_equal(info_of(idle).tcpi_state, TCP_CLOSE);
	assert_int_equal(write(slow, "!", 1), 1);
	assert_int_equal(read(well, &byte, 1), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_server_gets_its_own_time_and_a_stuck_one_does_not),
		cmocka_unit_test(only_a_connection_that_sends_in_vain_is_cut),
		cmocka_unit_test(a_connection_that_its_server_has_forgotten_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
