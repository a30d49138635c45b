/*
 * SSH at the web address, for customers' files: each connection is handed to a php node, where the
 * sites' files can be written.
 *
 *   supervisor worker ssh-forward [--balancer=NETWORK]… PORT ADDRESS…
 *
 * Which of the nodes is alive the kernel sees to (backends/gate.h), as for lighttpd. Who
 * comes is told in one line before all else, "PROXY TCP4 …" of the PROXY protocol, version 1, since
 * the php node sees this machine only. Guessing keys is hopeless; but a source gets only so many
 * connections at once that the others always find room.
 *
 * A socket with another port than PORT is for the balancers, which send such a header themselves.
 */
#include <arpa/inet.h>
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

#include "services/node/balancer/feature.h"
#include "services/node/balancer/header.h"
#include "services/sites/ssh/connections.h"
#include "services/sites/ssh/feature.h"
#include "src/base/bytes.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define OF_A_SOURCE_MAX 16
#define FIRST_SOCKET	3 /* sd_listen_fds(3) */
#define SOCKETS_MAX	16
#define WAITING_MAX	64
#define BALANCER	"--balancer="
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
	from->source = ipv4_mapped(&in6.sin6_flowinfo);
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

	connection_source(from, source);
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

struct forwarder {
	char **balancer, **node;
	int balancers, nodes;
	uint16_t port;
	/* The sockets, then the balancers' connections without a header yet. The oldest gives way. */
	struct pollfd wait[SOCKETS_MAX + WAITING_MAX];
	struct connection peer[WAITING_MAX];
	size_t oldest;
};

static void forward(const struct forwarder *f, int client, const struct connection *from)
{
	struct connection *place = connections_admit(&connections, &from->source);

	if (!place)
		return;
	*place = *from;
	place->pid = subprocess_fork(SUBPROCESS_TIED);
	if (place->pid == 0) {
		for (size_t i = SOCKETS_MAX; i < SOCKETS_MAX + WAITING_MAX; i++)
			if (f->wait[i].fd >= 0 && f->wait[i].fd != client)
				close(f->wait[i].fd);
		_exit(serve(client, from, f->port, f->node, f->nodes));
	}
	if (place->pid < 0) {
		log_warn("fork");
		place->pid = 0;
	}
}

static bool is_balancer(const struct forwarder *f, const struct in6_addr *source)
{
	struct in_addr address;

	memcpy(&address, source->s6_addr + 12, sizeof(address));
	for (int i = 0; IN6_IS_ADDR_V4MAPPED(source) && i < f->balancers; i++)
		if (balancer_has(f->balancer[i] + strlen(BALANCER), address))
			return true;
	return false;
}

static uint16_t port_of(int socket)
{
	struct sockaddr_in6 own = {0};

	getsockname(socket, (struct sockaddr *)&own, &(socklen_t){sizeof(own)});
	return ntohs(own.sin6_port);
}

static void take(struct forwarder *f, int socket)
{
	struct connection from;
	int client = accept_from(socket, &from);

	if (client < 0)
		return;
	if (f->balancers == 0 || port_of(socket) == f->port) {
		forward(f, client, &from);
	} else if (is_balancer(f, &from.source)) {
		struct pollfd *place = &f->wait[SOCKETS_MAX + f->oldest];
		const int waited = place->fd;
		*place = (struct pollfd){.fd = client, .events = POLLIN};
		f->peer[f->oldest] = from;
		f->oldest = (f->oldest + 1) % WAITING_MAX;
		client = waited;
	}
	if (client >= 0)
		close(client);
}

/* The protocol demands that a header is sent at once. */
static void take_header(struct forwarder *f, size_t index)
{
	struct pollfd *waiting = &f->wait[SOCKETS_MAX + index];
	struct connection *from = &f->peer[index];
	char bytes[PROXY_HEADER_BYTES], peer[INET6_ADDRSTRLEN];
	const ssize_t n = recv(waiting->fd, bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
	const size_t length =
		n > 0 ? proxy_header_parse(bytes, (size_t)n, &from->source, &from->port) : 0;

	if (length > 0 && socket_receive(waiting->fd, bytes, length) == (ssize_t)length)
		forward(f, waiting->fd, from);
	else if (n > 0)
		log_warnx("%s: found other bytes, expected a header of the PROXY protocol",
			  connection_source(from, peer));
	close(waiting->fd);
	waiting->fd = -1;
}

int ssh_forward_worker(int argc, char **argv)
{
	static struct forwarder f;
	const char *given = getenv("LISTEN_FDS");
	int64_t port = 0, sockets = 0;

	f.balancer = argv + 1;
	while (f.balancer[f.balancers] &&
	       strncmp(f.balancer[f.balancers], BALANCER, strlen(BALANCER)) == 0)
		f.balancers++;
	f.nodes = argc - f.balancers - 2;
	if (f.nodes < 1 || !number_in(f.balancer[f.balancers], 1, 65535, &port) || !given ||
	    !number_in(given, 1, SOCKETS_MAX, &sockets))
		return worker_usage("expected [" BALANCER
				    "NETWORK]… PORT ADDRESS…, and 1 to 16 sockets to listen on");
	f.port = (uint16_t)port;
	f.node = argv + argc - f.nodes;
	for (int i = 0; i < SOCKETS_MAX + WAITING_MAX; i++)
		f.wait[i] = (struct pollfd){.fd = i < sockets ? FIRST_SOCKET + i : -1,
					    .events = POLLIN};
	/* Who has hung up meanwhile must not let us wait. */
	for (int i = 0; i < sockets; i++)
		fcntl(f.wait[i].fd, F_SETFL, O_NONBLOCK);
	worker_hear_ends();
	for (;;) {
		const int some = poll(f.wait, SOCKETS_MAX + WAITING_MAX, -1);
		connections_reap(&connections);
		for (size_t i = 0; some > 0 && i < WAITING_MAX; i++)
			if (f.wait[SOCKETS_MAX + i].revents)
				take_header(&f, i);
		for (int i = 0; some > 0 && i < sockets; i++)
			if (f.wait[i].revents)
				take(&f, f.wait[i].fd);
	}
}
