/*
 * Whether a name server answers, told to whoever can do something about it: pages only wait.
 *
 *   supervisor worker nameserver ADDRESS
 *
 * It is asked for "localhost", which it should know by itself (RFC 6761, 6.3); whatever it answers
 * will do. One packet may get lost, and a server may start anew: only a longer silence is told.
 */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "services/node/names/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/worker/worker.h"

#define PORT	  53
#define ANSWER_MS 2000
#define SILENT	  5	/* so many questions in a row */
#define REST_MS	  10000 /* after an answer */

/* Until the answer, or for as long as one may take, also where nobody listens or no network is. */
static bool ask(int fd, const struct sockaddr_in *server)
{
	/* RFC 1035, 4.1: its number, "recursion desired", one question; the name, type A, class IN.
	 */
	static uint8_t question[] = {0,	  0,   1,   0,	 0,   1,   0,	0,   0, 0, 0, 0, 9, 'l',
				     'o', 'c', 'a', 'l', 'h', 'o', 's', 't', 0, 0, 1, 0, 1};
	const uint64_t end_ms = loop_now_ms() + ANSWER_MS;
	struct pollfd wait = {.fd = fd, .events = POLLIN};
	uint8_t answer[512];

	question[1]++; /* one that comes too late is none */
	if (connect(fd, (const struct sockaddr *)server, sizeof(*server)) == 0)
		send(fd, question, sizeof(question), 0);
	for (uint64_t now_ms; (now_ms = loop_now_ms()) < end_ms;)
		if (poll(&wait, 1, (int)(end_ms - now_ms)) == 1 &&
		    recv(fd, answer, sizeof(answer), MSG_DONTWAIT) > 2 &&
		    memcmp(answer, question, 2) == 0 && answer[2] >> 7 == 1)
			return true;
	return false;
}

int nameserver_worker(int argc, char **argv)
{
	struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(PORT)};
	char alarm[120];

	if (argc != 2 || inet_pton(AF_INET, argv[1], &server.sin_addr) != 1)
		return worker_usage("expected an IPv4 address");
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		fatal("socket");
	snprintf(alarm, sizeof(alarm),
		 "nameserver: %s does not answer: programs wait for seconds when they look up a "
		 "name",
		 argv[1]);
	for (unsigned silent = 0;;) {
		if (!ask(fd, &server)) {
			if (++silent == SILENT)
				worker_alarm(alarm, false);
			continue;
		}
		if (silent >= SILENT)
			worker_alarm("", false);
		silent = 0;
		poll(NULL, 0, REST_MS);
	}
}
