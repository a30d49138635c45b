/*
 * Worker `@health`: responds with 200 while this node is ready and not drained, else with 503.
 *
 * It faces the internet, so it parses nothing and keeps no connection: the kernel hands one over
 * only when its request has arrived.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"

#define ASK_MS		 1000
#define FRESH_MS	 250   /* a flood of requests must not reach process 1 */
#define SILENT_MS	 20000 /* how long the last answer counts while process 1 gives none */
#define REQUEST_SECONDS	 5
#define RESPONSE(status) "HTTP/1.1 " status "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"

struct health {
	bool ready, sees_php;
};

static void hear(void *owner, const struct control_record *record)
{
	const struct member_view *view = &record->member.view;
	struct health *health = owner;

	if (record->type != CONTROL_MEMBER_RECORD)
		return;
	if (record->member.self)
		health->ready = view->said.ready;
	/* A node that is cut off from the others may still be reached from outside. */
	health->sees_php |= strcmp(view->role, "php") == 0 && (view->said.state == MEMBER_ALIVE ||
							       view->said.state == MEMBER_SUSPECT);
}

/* During `apply`, process 1 is busy on all web nodes at once, and they serve all the same. */
static void refresh(const char *run, struct health *health)
{
	static uint64_t silent_since_ms;
	struct health heard = {0};

	if (client_ask(run, &(struct control_request){.verb = CONTROL_MEMBERS}, ASK_MS, hear,
		       &heard)) {
		*health = heard;
		silent_since_ms = 0;
	} else if (!silent_since_ms) {
		silent_since_ms = loop_now_ms();
	} else if (loop_now_ms() - silent_since_ms >= SILENT_MS) {
		health->ready = false;
	}
}

static const char *response(const char *run)
{
	static struct health health;
	static uint64_t next_ms;

	if (loop_now_ms() >= next_ms) {
		refresh(run, &health);
		next_ms = loop_now_ms() + FRESH_MS;
	}
	return health.ready && health.sees_php ? RESPONSE("200 OK")
					       : RESPONSE("503 Service Unavailable");
}

int health_worker(int argc, char **argv)
{
	const char *run = getenv("SUPERVISOR_RUN");
	char request[8192];

	(void)argc;
	(void)argv;
	if (!run || setsockopt(STDIN_FILENO, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){REQUEST_SECONDS},
			       sizeof(int)) < 0)
		fatalx("expected a listening TCP socket as standard input");
	for (;;) {
		poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
		const int client = accept4(STDIN_FILENO, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
		if (client < 0 &&
		    (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS))
			fatal("accept");
		if (client < 0) /* the client has gone */
			continue;
		const char *text = response(run);
		recv(client, request, sizeof(request),
		     0); /* unread data would turn the close into a reset */
		send(client, text, strlen(text), MSG_NOSIGNAL);
		close(client);
	}
}
