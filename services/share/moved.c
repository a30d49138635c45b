#include "services/share/moved.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/kernel/arp.h"
#include "src/kernel/netlink.h"
#include "src/kernel/tcp_abort.h"

#define TCP_STATE_ESTABLISHED 1 /* include/net/tcp_states.h */

bool moved_read(const char *line, struct moved_connection *connection)
{
	unsigned local, local_port, remote, remote_port, state, tries;

	/* net/ipv4/tcp_ipv4.c, get_tcp4_sock(): addresses as the machine stores them. */
	if (sscanf(line, " %*u: %8X:%4X %8X:%4X %2X %*8X:%*8X %*2X:%*8X %8X", &local, &local_port,
		   &remote, &remote_port, &state, &tries) != 6)
		return false;
	*connection = (struct moved_connection){
		.local.s_addr = local,
		.remote.s_addr = remote,
		.local_port = (uint16_t)local_port,
		.remote_port = (uint16_t)remote_port,
		.established = state == TCP_STATE_ESTABLISHED,
		.tries = tries,
	};
	return true;
}

int moved_listen(struct in_addr own)
{
	struct netlink netlink;
	struct netlink_address held;
	int fd = -1;

	if (netlink_open(&netlink, 0) < 0) {
		log_warn("netlink socket");
		return -1;
	}
	if (netlink_address_find(&netlink, own, &held) < 0) {
		log_warn("find the interface that holds %s", inet_ntoa(own));
	} else {
		fd = arp_open(held.index);
		if (fd < 0)
			log_warn("packet socket on interface %d", held.index);
	}
	netlink_close(&netlink);
	return fd;
}

bool moved_announced(int fd, struct in_addr server)
{
	bool announced = false;

	for (;;) {
		uint8_t bytes[128];
		struct arp_packet packet;
		ssize_t got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return announced;
		if (arp_read(bytes, (size_t)got, &packet) &&
		    packet.sender.s_addr == server.s_addr && packet.target.s_addr == server.s_addr)
			announced = true;
	}
}

static int destroy(struct netlink *netlink, const struct moved_connection *connection)
{
	const struct inet_diag_sockid id = {
		.idiag_sport = htons(connection->local_port),
		.idiag_dport = htons(connection->remote_port),
		.idiag_src = {connection->local.s_addr},
		.idiag_dst = {connection->remote.s_addr},
		.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE},
	};

	return tcp_abort_one(netlink, AF_INET, &id);
}

unsigned moved_cut(struct in_addr server, uint16_t port)
{
	struct moved_connection connection;
	char line[256];
	unsigned cut = 0;
	struct netlink netlink;
	FILE *table = fopen("/proc/net/tcp", "re");

	tcp_abort_open(&netlink);
	if (netlink.fd < 0 || table == NULL)
		log_warn("look at the connections to %s", inet_ntoa(server));
	while (netlink.fd >= 0 && table != NULL && fgets(line, sizeof(line), table) != NULL) {
		if (!moved_read(line, &connection) || !connection.established ||
		    connection.tries == 0 || connection.remote.s_addr != server.s_addr ||
		    connection.remote_port != port)
			continue;
		/* ENOENT: it has gone by itself. */
		if (destroy(&netlink, &connection) == 0)
			cut++;
		else if (errno != ENOENT)
			log_warn("end the connection to %s", inet_ntoa(server));
	}
	if (table != NULL)
		fclose(table);
	if (netlink.fd >= 0)
		netlink_close(&netlink);
	return cut;
}
