#include "src/kernel/knock.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

int knock(struct in_addr address, uint16_t port, int timeout_ms)
{
	const struct sockaddr_in server = {
		.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = address};
	int error = 0;
	socklen_t error_bytes = sizeof(error);

	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -1;
	if (connect(fd, (const struct sockaddr *)&server, sizeof(server)) < 0)
		error = errno;
	if (error == EINPROGRESS) {
		struct pollfd wait = {.fd = fd, .events = POLLOUT};
		int ready = poll(&wait, 1, timeout_ms);
		if (ready == 0)
			error = ETIMEDOUT;
		else if (ready < 0 ||
			 getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &error_bytes) < 0)
			error = errno;
	}
	close(fd);
	errno = error;
	return error == 0 ? 0 : -1;
}

bool knock_is_in_vain(struct in_addr address, uint16_t port, int timeout_ms)
{
	return knock(address, port, timeout_ms) < 0 &&
	       (errno == ETIMEDOUT || errno == EHOSTUNREACH || errno == EHOSTDOWN);
}
