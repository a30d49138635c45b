#include "services/nfs/nfsd/rpcbind.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/bytes.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"

#define PORT	    111
#define LAST_RECORD 0x80000000u
#define CALL	    0u
#define REPLY	    1u
#define VERSION	    2u	     /* of RPC */
#define CALL_BYTES  (4 + 24) /* mark, then id, call, version, program, its version, procedure */
#define CLIENTS	    3	     /* the kernel has one at a time */
#define BYTES_MAX   1024     /* of a question */

static int open_listener(void)
{
	const int fd = socket_listen_tcp(htonl(INADDR_LOOPBACK), PORT, CLIENTS);

	if (fd < 0)
		log_warn("listen on port %d in rpcbind's place", PORT);
	return fd;
}

bool rpcbind_reply(const uint8_t *question, size_t bytes, uint8_t reply[RPCBIND_REPLY_BYTES])
{
	/* Accepted, no verifier, success, and: yes. */
	const uint32_t words[] = {LAST_RECORD | (RPCBIND_REPLY_BYTES - 4), 0, REPLY, 0, 0, 0, 0, 1};

	if (bytes < CALL_BYTES || get32(question) != (LAST_RECORD | (uint32_t)(bytes - 4)) ||
	    get32(question + 8) != CALL || get32(question + 12) != VERSION)
		return false;
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		const uint32_t word = htonl(words[i]);
		memcpy(reply + 4 * i, &word, sizeof(word));
	}
	memcpy(reply + 4, question + 4, 4); /* the id */
	return true;
}

/* The kernel sends a question at a time, and the whole of it. False: it is gone, or is not him. */
static bool answer(int fd)
{
	uint8_t question[BYTES_MAX], reply[RPCBIND_REPLY_BYTES];
	const ssize_t length = recv(fd, question, sizeof(question), MSG_DONTWAIT);

	if (length < 0 && (errno == EAGAIN || errno == EINTR))
		return true;
	return length > 0 && rpcbind_reply(question, (size_t)length, reply) &&
	       send(fd, reply, sizeof(reply), MSG_DONTWAIT | MSG_NOSIGNAL) ==
		       (ssize_t)sizeof(reply);
}

static _Noreturn void serve(int listener)
{
	struct pollfd wait[1 + CLIENTS] = {{.fd = listener, .events = POLLIN}};
	unsigned next = 0;

	for (int i = 1; i <= CLIENTS; i++)
		wait[i] = (struct pollfd){.fd = -1, .events = POLLIN};
	for (;;) {
		if (poll(wait, 1 + CLIENTS, -1) < 0)
			continue;
		for (int i = 1; i <= CLIENTS; i++) {
			if (wait[i].fd < 0 || wait[i].revents == 0 || answer(wait[i].fd))
				continue;
			close(wait[i].fd);
			wait[i].fd = -1;
		}
		if (wait[0].revents == 0)
			continue;
		struct pollfd *place = &wait[1 + next++ % CLIENTS]; /* of the oldest */
		if (place->fd >= 0)
			close(place->fd);
		place->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	}
}

void rpcbind_start(void)
{
	const int listener = open_listener();

	if (listener < 0)
		return;
	const pid_t child = subprocess_fork(SUBPROCESS_TIED);
	if (child == 0)
		serve(listener);
	if (child < 0)
		log_warn("fork");
	close(listener);
}
