#include "services/php/wake/relay.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"

/* With SO_REUSEADDR on both, only a listening socket is in the way. */
bool relay_has_server(const struct sockaddr_in *address)
{
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	const bool taken = bind(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 &&
			   errno == EADDRINUSE;
	close(fd);
	return taken;
}

/* Never blocks towards the server: a page may respond before it has read the body. */
static void copy(int client, int server)
{
	static char request[32768], response[32768];
	ssize_t have = 0, sent = 0;

	for (;;) {
		struct pollfd wait[] = {{server, sent < have ? POLLIN | POLLOUT : POLLIN, 0},
					{client, sent < have ? 0 : POLLIN, 0}};
		poll(wait, 2, -1);
		if (wait[0].revents & ~POLLOUT) {
			const ssize_t n = socket_receive(server, response, sizeof(response));
			if (n <= 0 || !socket_send_all(client, response, (size_t)n))
				return;
		} else if (wait[1].revents) {
			sent = 0;
			have = socket_receive(client, request, sizeof(request));
			if (have <= 0)
				return;
		} else if (wait[0].revents) {
			const ssize_t n = send(server, request + sent, (size_t)(have - sent),
					       MSG_DONTWAIT | MSG_NOSIGNAL);
			sent += n > 0 ? n : 0;
		}
	}
}

pid_t relay_start(int client, const struct sockaddr_in *server)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid != 0)
		return pid;
	dup2(client, STDIN_FILENO);
	syscall(SYS_close_range, 3, ~0U, 0); /* the other clients */
	const int fd = socket_reserved(htonl(INADDR_LOOPBACK), 0);
	if (fd < 0 || connect(fd, (const struct sockaddr *)server, sizeof(*server)) < 0)
		log_warn("connect to port %u", ntohs(server->sin_port));
	else
		copy(STDIN_FILENO, fd);
	_exit(0);
}
