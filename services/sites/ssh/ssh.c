/*
 * SSH on a php node: for each connection an sshd of its own (`sshd -i`), so that nothing runs while
 * nobody is there, and each finds the keys as they are now. Such an sshd keeps no
 * PerSourcePenalties, which would hit all clients of a web node together.
 *
 *   supervisor worker ssh SSHD CONFIG
 *
 * Connections come from web nodes, which say first whose they are (forward.c). sshd runs as a user
 * without any right: all sites' names are his, and what their owners ask for is done by the sites'
 * own services (door.h).
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "services/node/balancer/header.h"
#include "services/sites/ssh/connections.h"
#include "services/sites/ssh/door.h"
#include "services/sites/ssh/feature.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/worker/worker.h"

#define CLIENTS_MIN  4
#define CLIENTS_MAX  64
#define CLIENT_BYTES (64ull << 20)
#define SOCKET_AGAIN 3 /* the same as standard input: sd_listen_fds(3) */
#define PAUSE_MS     100
#define LINE_S	     5

/* "PROXY TCP4 203.0.113.9 …": the address. Byte by byte, for what follows is sshd's. */
static bool read_source(int fd, struct connection *from)
{
	const struct timeval most = {.tv_sec = LINE_S}, none = {0};
	char line[PROXY_LINE_BYTES] = "";
	size_t used = 0;

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof(most));
	while (used < sizeof(line) && (used == 0 || line[used - 1] != '\n') &&
	       socket_receive(fd, line + used, 1) == 1)
		used++;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &none, sizeof(none));
	return proxy_header_parse(line, used, &from->source, &from->port) > 0;
}

struct server {
	const char *sshd, *config;
	struct connections connections;
};

static int serve(const struct server *server, int fd, const char *source)
{
	char visitor[INET6_ADDRSTRLEN + 32], by[INET_ADDRSTRLEN];
	struct sockaddr_in web = {0};
	socklen_t length = sizeof(web);

	getpeername(fd, (struct sockaddr *)&web, &length);
	inet_ntop(AF_INET, &web.sin_addr, by, sizeof(by));
	/* What sshd says names the web node: by the port both belong together. */
	log_info("%s is \"%s port %u\"", source, by, ntohs(web.sin_port));
	snprintf(visitor, sizeof(visitor), "SetEnv=" DOOR_VISITOR "=%s", source);
	if (dup2(fd, STDIN_FILENO) < 0 || dup2(fd, STDOUT_FILENO) < 0) {
		log_warn("dup2");
		return 1;
	}
	execl(server->sshd, server->sshd, "-i", "-e", "-f", server->config, "-o", visitor,
	      (char *)NULL);
	log_warn("run %s", server->sshd);
	return 1;
}

/* A connection takes some 13 MB: no more than a fifth of the machine's memory for all of them. */
static size_t most_clients(void)
{
	struct sysinfo machine = {0};

	sysinfo(&machine);
	const uint64_t fit = (uint64_t)machine.totalram * machine.mem_unit / CLIENT_BYTES;
	return fit < CLIENTS_MIN ? CLIENTS_MIN : fit > CLIENTS_MAX ? CLIENTS_MAX : (size_t)fit;
}

/* Only web nodes can connect, and they send their line at once. */
static void take(struct server *server, int fd)
{
	char source[INET6_ADDRSTRLEN] = "";
	struct connection from = {0};
	struct connection *place = read_source(fd, &from)
					   ? connections_admit(&server->connections, &from.source)
					   : NULL;

	if (!place)
		return;
	const pid_t pid = fork();
	if (pid == 0)
		_exit(serve(server, fd, connection_source(&from, source)));
	if (pid < 0)
		log_warn("fork");
	else
		*place = (struct connection){.pid = pid, .source = from.source};
}

int ssh_worker(int argc, char **argv)
{
	const size_t most = most_clients();
	struct server server = {.connections = {.most = most, .most_of_a_source = most / 2}};

	if (argc != 3)
		return worker_usage("expected SSHD CONFIG");
	server.sshd = argv[1];
	server.config = argv[2];
	close(SOCKET_AGAIN);
	worker_hear_ends();
	for (;;) {
		const int fd = accept4(STDIN_FILENO, NULL, NULL, SOCK_CLOEXEC);
		if (fd < 0 && errno != EINTR)
			poll(NULL, 0, PAUSE_MS);
		connections_reap(&server.connections);
		if (fd >= 0) {
			take(&server, fd);
			close(fd);
		}
	}
}
