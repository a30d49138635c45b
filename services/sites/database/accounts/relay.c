#include "services/sites/database/accounts/relay.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/sites/database/accounts/translate.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/worker/worker.h"

#define SERVER_PORT 3306
#define BLOCK_BYTES 65536 /* a larger packet has no name to translate */
#define ERROR_CODE  1429  /* ER_CONNECT_TO_FOREIGN_DATA_SOURCE */

enum { UNIX_SOCKET = 3, TCP_SOCKET }; /* sd_listen_fds(3) */

static uint8_t block[BLOCK_BYTES + TRANSLATE_GROWTH];

static bool pass_bytes(const struct translation *t, int from, int to)
{
	const ssize_t got = socket_receive(from, block, BLOCK_BYTES);

	translate_error(t, block, (size_t)MAX(got, 0));
	return got > 0 && socket_send_all(to, block, (size_t)got);
}

/* It may block, because the server is silent until it has the whole packet. */
static bool pass_packet(struct translation *t, int client, int server)
{
	if (socket_receive_all(client, block, PACKET_HEADER) <= 0)
		return false;
	const size_t bytes = translate_packet_bytes(block);
	for (size_t left = bytes, have = PACKET_HEADER; left > 0; have = 0) {
		const size_t piece = MIN(left, BLOCK_BYTES);
		if (socket_receive_all(client, block + have, piece - have) <= 0 ||
		    !socket_send_all(server, block,
				     piece == bytes ? translate_packet(t, block) : piece))
			return false;
		left -= piece;
	}
	return true;
}

static bool pass_greeting(const struct translation *t, int server, int client)
{
	if (socket_receive_all(server, block, PACKET_HEADER) <= 0)
		return false;
	const size_t bytes = translate_packet_bytes(block);
	if (bytes > BLOCK_BYTES ||
	    socket_receive_all(server, block + PACKET_HEADER, bytes - PACKET_HEADER) <= 0)
		return false;
	translate_greeting(t, block);
	return socket_send_all(client, block, bytes);
}

/* In place of the server's greeting, so that the page shows the cause. */
static void refuse(int client, const char *cause)
{
	uint8_t packet[200] = {[PACKET_HEADER] = PACKET_ERROR, ERROR_CODE & 0xff, ERROR_CODE >> 8};
	const int length = snprintf((char *)packet + PACKET_HEADER + 3, 190,
				    "Cannot reach the database server: %.100s", cause);

	packet[0] = (uint8_t)(3 + length);
	(void)socket_send_all(client, packet, translate_packet_bytes(packet));
}

static void relay(struct translation *t, int client, const struct sockaddr_in *address)
{
	const int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
	struct pollfd wait[] = {{server, POLLIN, 0}, {client, POLLIN, 0}};

	if (server < 0 || connect(server, (const struct sockaddr *)address, sizeof(*address)) < 0) {
		refuse(client,
		       errno == EPERM ? "the site is at database-connections" : strerror(errno));
		return;
	}
	/* After a takeover, the next server resets a connection that waits for a response. */
	setsockopt(server, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	for (bool open = true, greeted = false; open && poll(wait, 2, -1) > 0;)
		if (wait[0].revents) {
			open = greeted ? pass_bytes(t, server, client)
				       : pass_greeting(t, server, client);
			greeted = true;
		} else {
			open = t->compressed ? pass_bytes(t, client, server)
					     : pass_packet(t, client, server);
		}
}

static void accept_one(struct translation *t, int listener, const struct sockaddr_in *server)
{
	const int client = accept(listener, NULL, NULL);

	if (client < 0)
		return;
	const pid_t pid = fork();
	if (pid == 0) {
		relay(t, client, server);
		_exit(0);
	}
	if (pid < 0)
		refuse(client, "the site has too many connections");
	close(client);
}

int relay_serve(char **word, size_t count)
{
	struct translation t = {.site = word[0],
				.main_user = getenv("DB_USER"),
				.main_password = getenv("DB_PASSWORD")};
	struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(SERVER_PORT)};
	struct pollfd wait[] = {{UNIX_SOCKET, POLLIN, 0}, {TCP_SOCKET, POLLIN, 0}};
	const char *host = getenv("DB_HOST");
	size_t dashes = 1;

	while (dashes < count && strcmp(word[dashes], "--") != 0)
		dashes++;
	if (dashes == count || !t.main_user || !t.main_password || !host ||
	    inet_pton(AF_INET, host, &server.sin_addr) != 1)
		return worker_usage(
			"relay: expected SITE USER… -- DATABASE…, and the site's DB_ variables");
	t.latin1 = strcmp(word[1], RELAY_LATIN1) == 0;
	t.users = (struct words){word + 1 + t.latin1, dashes - 1 - t.latin1};
	t.private_databases = (struct words){word + dashes + 1, count - dashes - 1};
	signal(SIGCHLD, SIG_IGN);
	while (poll(wait, 2, -1) > 0)
		for (size_t i = 0; i < 2; i++)
			if (wait[i].revents)
				accept_one(&t, wait[i].fd, &server);
	log_warn("wait for clients");
	return 1;
}
