#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/socket.h"

int socket_connect(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	if ((size_t)snprintf(address.sun_path, sizeof(address.sun_path), "%s", path) >=
	    sizeof(address.sun_path)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	return fd_close(fd, -1);
}

int socket_connect_tcp(struct in_addr address, uint16_t port, int timeout_s)
{
	const struct sockaddr_in target = socket_address(address.s_addr, port);
	const struct timeval timeout = {.tv_sec = timeout_s};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
	    connect(fd, (const struct sockaddr *)&target, sizeof(target)) == 0)
		return fd;
	close(fd);
	return -1;
}

int socket_listen_tcp(in_addr_t address, uint16_t port, int backlog)
{
	const struct sockaddr_in here = socket_address(address, port);
	const int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
	    bind(fd, (const struct sockaddr *)&here, sizeof(here)) == 0 && listen(fd, backlog) == 0)
		return fd;
	return fd_close(fd, -1);
}

int socket_listen_private(const char *path, int type, int backlog)
{
	struct sockaddr_un here = {.sun_family = AF_UNIX};
	const int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	snprintf(here.sun_path, sizeof(here.sun_path), "%s", path);
	unlink(here.sun_path);
	const mode_t mask = umask(0177);
	const bool listens = fd >= 0 &&
			     bind(fd, (const struct sockaddr *)&here, sizeof(here)) == 0 &&
			     listen(fd, backlog) == 0;
	umask(mask);
	if (!listens)
		log_warn("listen on %s", path);
	return listens ? fd : fd_close(fd, -1);
}

int socket_reserved(in_addr_t from, int flags)
{
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = from};

	if (fd < 0)
		return -1;
	for (int port = IPPORT_RESERVED - 1; port >= IPPORT_RESERVED / 2; port--) {
		own.sin_port = htons((uint16_t)port);
		if (bind(fd, (const struct sockaddr *)&own, sizeof(own)) == 0)
			return fd;
		if (errno != EADDRINUSE)
			break;
	}
	return fd_close(fd, -1);
}

bool socket_send_all(int fd, const void *data, size_t bytes)
{
	for (const uint8_t *at = data; bytes > 0;) {
		ssize_t n = send(fd, at, bytes, MSG_NOSIGNAL);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return false;
		at += n;
		bytes -= (size_t)n;
	}
	return true;
}

ssize_t socket_receive(int fd, void *data, size_t bytes)
{
	ssize_t n;

	do
		n = recv(fd, data, bytes, 0);
	while (n < 0 && errno == EINTR);
	return n;
}

int socket_receive_all(int fd, void *data, size_t bytes)
{
	for (uint8_t *at = data; bytes > 0;) {
		ssize_t n = socket_receive(fd, at, bytes);
		if (n <= 0)
			return (int)n;
		at += n;
		bytes -= (size_t)n;
	}
	return 1;
}

union rights {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(sizeof(int))];
};

ssize_t socket_send_with(int fd, const void *data, size_t bytes, int descriptor)
{
	union rights rights = {.bytes = {0}};
	struct iovec part = {.iov_base = (void *)(uintptr_t)data, .iov_len = bytes};
	const struct msghdr message = {
		.msg_iov = &part,
		.msg_iovlen = 1,
		.msg_control = &rights,
		.msg_controllen = sizeof(rights),
	};

	rights.header.cmsg_level = SOL_SOCKET;
	rights.header.cmsg_type = SCM_RIGHTS;
	rights.header.cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(&rights.header), &descriptor, sizeof(descriptor));
	return sendmsg(fd, &message, MSG_NOSIGNAL);
}

ssize_t socket_receive_with(int fd, void *data, size_t bytes, int flags, int *descriptor)
{
	union rights rights;
	struct iovec part = {.iov_base = data, .iov_len = bytes};
	struct msghdr message = {
		.msg_iov = &part,
		.msg_iovlen = 1,
		.msg_control = &rights,
		.msg_controllen = sizeof(rights),
	};

	*descriptor = -1;
	ssize_t n = recvmsg(fd, &message, flags | MSG_TRUNC | MSG_CMSG_CLOEXEC);
	if (n > 0 && CMSG_FIRSTHDR(&message) && rights.header.cmsg_level == SOL_SOCKET &&
	    rights.header.cmsg_type == SCM_RIGHTS &&
	    rights.header.cmsg_len == CMSG_LEN(sizeof(int)))
		memcpy(descriptor, CMSG_DATA(&rights.header), sizeof(*descriptor));
	return n;
}
