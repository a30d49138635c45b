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
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "services/ssh/door.h"
#include "services/ssh/feature.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/worker/clients.h"
#include "src/worker/worker.h"

#define LINE_BYTES   108 /* the longest of the PROXY protocol, version 1 */
#define CLIENTS_MIN  4
#define CLIENTS_MAX  64
#define CLIENT_BYTES (64ull << 20)
#define LINE_S	     5

/* "PROXY TCP4 203.0.113.9 …": the address. Byte by byte, for what follows is sshd's. */
static bool read_source(int fd, char source[INET6_ADDRSTRLEN])
{
	const struct timeval most = {.tv_sec = LINE_S}, none = {0};
	char line[LINE_BYTES] = "";
	uint8_t address[sizeof(struct in6_addr)];
	size_t used = 0;

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof(most));
	while (used < sizeof(line) - 1 && (used == 0 || line[used - 1] != '\n') &&
	       socket_receive(fd, line + used, 1) == 1)
		used++;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &none, sizeof(none));
	return used > 0 && line[used - 1] == '\n' &&
	       sscanf(line, "PROXY TCP%*1[46] %45s", source) == 1 &&
	       (inet_pton(AF_INET, source, address) == 1 ||
		inet_pton(AF_INET6, source, address) == 1);
}

struct server {
	const char *sshd, *config;
	size_t most; /* clients at once */
};

static int serve(void *owner, int fd, size_t others)
{
	const struct server *server = owner;
	char source[INET6_ADDRSTRLEN] = "", visitor[INET6_ADDRSTRLEN + 32], by[INET_ADDRSTRLEN];
	struct sockaddr_in web = {0};
	socklen_t length = sizeof(web);

	if (others >= server->most) {
		log_warnx("a connection refused: %zu at once are the most on this machine",
			  server->most);
		return 1;
	}
	if (!read_source(fd, source))
		return 1; /* who only looks whether somebody listens says nothing */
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

int ssh_worker(int argc, char **argv)
{
	struct server server = {.most = most_clients()};

	if (argc != 3) {
		log_warnx("expected SSHD CONFIG");
		return 2;
	}
	server.sshd = argv[1];
	server.config = argv[2];
	clients_serve(serve, &server);
}
