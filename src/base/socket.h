/* What send(2) and recv(2) leave to their callers. */
#ifndef SUPERVISOR_BASE_SOCKET_H
#define SUPERVISOR_BASE_SOCKET_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* `port`: in host order. */
[[nodiscard]] static inline struct sockaddr_in socket_address(in_addr_t address, uint16_t port)
{
	return (struct sockaddr_in){
		.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = address};
}

/* A blocking stream to whoever listens at that path. -1 with errno. */
[[nodiscard]] int socket_connect(const char *path);
/* A blocking TCP connection on which no call waits longer than `timeout_s`. -1 with errno. */
[[nodiscard]] int socket_connect_tcp(struct in_addr address, uint16_t port, int timeout_s);
/* A listening TCP socket that never blocks. -1 with errno. */
[[nodiscard]] int socket_listen_tcp(in_addr_t address, uint16_t port, int backlog);
/* The same at a path, for its owner alone; it replaces what is there. -1 with a message. */
[[nodiscard]] int socket_listen_private(const char *path, int type, int backlog);
/* A TCP socket at the address `from`, with a port below 1024: by that others know that it is root's.
 * `flags`: of socket(2). -1 with errno. */
[[nodiscard]] int socket_reserved(in_addr_t from, int flags);
/* Of a connected, blocking stream socket: as many bytes as it takes, whatever signals come. False
 * with errno; EPIPE comes without a signal. */
[[nodiscard]] bool socket_send_all(int fd, const void *data, size_t bytes);
/* recv(2): what is there, at least one byte; 0 at the end of the connection, -1 with errno. */
[[nodiscard]] ssize_t socket_receive(int fd, void *data, size_t bytes);
/* 1: all there, 0: the connection ended first, -1 with errno. */
[[nodiscard]] int socket_receive_all(int fd, void *data, size_t bytes);

/* One message of a datagram socket in AF_UNIX, and with it a descriptor (unix(7): SCM_RIGHTS),
 * which stays ours; as send(2), EPIPE without a signal. */
[[nodiscard]] ssize_t socket_send_with(int fd, const void *data, size_t bytes, int descriptor);
/* As recv(2) with MSG_TRUNC. *descriptor: what came with it, close-on-exec, the caller's; -1:
 * nothing. */
[[nodiscard]] ssize_t socket_receive_with(int fd, void *data, size_t bytes, int flags,
					  int *descriptor);

#endif
