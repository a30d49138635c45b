/*
 * SSH at the web address, for customers' files: each connection is handed to a php node, where the
 * sites' files can be written.
 *
 *   supervisor worker ssh-forward PORT ADDRESS…
 *
 * Which of the nodes is alive the kernel sees to (backends/gate.h), as for lighttpd. Who
 * comes is told in one line before all else, "PROXY TCP4 …" of the PROXY protocol, version 1, since
 * the php node sees this machine only. Guessing keys is hopeless; but a source gets only so many
 * connections at once that the others always find room.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/node/ssh/connections.h"
#include "services/node/ssh/feature.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define OF_A_SOURCE_MAX 16
#define FIRST_SOCKET	3 /* sd_listen_fds(3) */
#define CONNECT_S	3
#define PIECE_BYTES	(64 * 1024)

static struct connections connections = {.most = CONNECTIONS_MAX,
					 .most_of_a_source = OF_A_SOURCE_MAX};

/* The next one who waits at a socket; -1: there is none any more. */
static int accept_from(int socket, struct connection *from)
{
	struct sockaddr_in6 in6 = {0};
	socklen_t length = sizeof(in6);
	int fd = accept4(socket, (struct sockaddr *)&in6, &length, SOCK_CLOEXEC);

	*from = (struct connection){.source = in6.sin6_addr, .port = ntohs(in6.sin6_port)};
	if (in6.sin6_family != AF_INET)
		return fd;
	/* The port is at the same place, and behind it the address. */
	from->source = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
	memcpy(from->source.s6_addr + 12, &in6.sin6_flowinfo, sizeof(struct in_addr));
	return fd;
}

/* ---- in a process of its own ---- */

/* What comes in small pieces goes on in small pieces, at once; and who is gone without a word is
 * given up. */
static void set_options(int fd)
{
	const int on = 1, idle_s = 60, again_s = 10, times = 6;

	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &again_s, sizeof(again_s));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &times, sizeof(times));
}

static bool introduce(int fd, const struct connection *from, uint16_t port)
{
	char source[INET6_ADDRSTRLEN] = "", line[128];
	const bool ipv4 = IN6_IS_ADDR_V4MAPPED(&from->source);

	inet_ntop(ipv4 ? AF_INET : AF_INET6, from->source.s6_addr + (ipv4 ? 12 : 0), source,
		  sizeof(source));
	int length = snprintf(line, sizeof(line), "PROXY TCP%d %s %s %u %u\r\n", ipv4 ? 4 : 6,
			      source, ipv4 ? "0.0.0.0" : "::", from->port, port);
	return socket_send_all(fd, line, (size_t)length);
}

/* sshd speaks first. A full node closes the connection instead. */
static bool is_greeted(int fd)
{
	char first = 0;

	return recv(fd, &first, 1, MSG_PEEK) == 1;
}

/* Each source begins with a node of its own: who comes again finds what that one remembers. */
static int connect_to_node(char **address, int count, uint16_t port, const struct connection *from)
{
	const struct in6_addr *source = &from->source;
	const struct timeval most = {.tv_sec = CONNECT_S};
	unsigned first = 0;

	for (size_t i = 0; i < sizeof(source->s6_addr); i++)
		first = first * 31 + source->s6_addr[i];
	for (int i = 0; i < count; i++) {
		struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
		int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		inet_pton(AF_INET, address[(first + (unsigned)i) % (unsigned)count], &to.sin_addr);
		if (fd < 0)
			return -1;
		set_options(fd);
		setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &most, sizeof(most));
		if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 &&
		    introduce(fd, from, port) && is_greeted(fd)) {
			setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){0}, sizeof(most));
			return fd;
		}
		close(fd);
	}
	return -1;
}

/* One direction, until its source ends. An end in order is passed on, any other ends both. */
static void pass_on(int from, int to)
{
	int between[2];
	ssize_t got = -1, sent = 0;

	if (pipe2(between, O_CLOEXEC) == 0)
		while (sent >= 0 &&
		       (got = splice(from, NULL, between[1], NULL, PIECE_BYTES, SPLICE_F_MOVE)) > 0)
			for (ssize_t left = got; left > 0 && sent >= 0; left -= sent)
				sent = splice(between[0], NULL, to, NULL, (size_t)left,
					      SPLICE_F_MOVE);
	shutdown(to, got == 0 ? SHUT_WR : SHUT_RDWR);
	if (got != 0)
		shutdown(from, SHUT_RDWR);
}

static int serve(int client, const struct connection *from, uint16_t port, char **address,
		 int count)
{
	set_options(client);
	int node = connect_to_node(address, count, port, from);
	if (node < 0) {
		log_warnx("no php node takes a connection at port %u", port);
		return 1;
	}
	signal(SIGPIPE, SIG_IGN);
	pid_t back = fork();
	if (back == 0) {
		pass_on(node, client);
		_exit(0);
	}
	if (back < 0) {
		log_warn("fork");
		return 1;
	}
	pass_on(client, node);
	waitpid(back, NULL, 0);
	return 0;
}

/* ---- the process that accepts ---- */

static void take(int socket, uint16_t port, char **address, int count)
{
	struct connection from;
	int client = accept_from(socket, &from);

	if (client < 0)
		return;
	struct connection *place = connections_admit(&connections, &from.source);
	if (!place) {
		close(client);
		return;
	}
	*place = from;
	place->pid = subprocess_fork(SUBPROCESS_TIED);
	if (place->pid == 0)
		_exit(serve(client, &from, port, address, count));
	if (place->pid < 0) {
		log_warn("fork");
		place->pid = 0;
	}
	close(client);
}

int ssh_forward_worker(int argc, char **argv)
{
	const char *given = getenv("LISTEN_FDS");
	struct pollfd wait[16] = {{0}};
	int64_t port, sockets = 0;

	if (argc < 3 || !number_in(argv[1], 1, 65535, &port) || !given ||
	    !number_in(given, 1, sizeof(wait) / sizeof(wait[0]), &sockets)) {
		log_warnx("expected PORT ADDRESS…, and 1 to 16 sockets to listen on");
		return 2;
	}
	for (int i = 0; i < sockets; i++) {
		wait[i] = (struct pollfd){.fd = FIRST_SOCKET + i, .events = POLLIN};
		/* Who has hung up meanwhile must not let us wait. */
		fcntl(wait[i].fd, F_SETFL, O_NONBLOCK);
	}
	worker_hear_ends();
	for (;;) {
		const int some = poll(wait, (nfds_t)sockets, -1);
		connections_reap(&connections);
		for (int i = 0; some > 0 && i < sockets; i++)
			if (wait[i].revents)
				take(wait[i].fd, (uint16_t)port, argv + 2, argc - 2);
	}
}
