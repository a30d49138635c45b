#include "services/nfs/share/moved.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/address/visitor.h"
#include "src/base/bytes.h"
#include "src/base/log.h"
#include "src/kernel/arp.h"
#include "src/kernel/netlink.h"
#include "src/kernel/tcp_abort.h"
#include "src/kernel/tcp_look.h"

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

/* Not by /proc/net/tcp: it prints every connection, and a busy web node has thousands in TIME-WAIT. */
unsigned moved_cut(struct in_addr server, uint16_t port)
{
	const int cut = tcp_abort_retransmitting(server, port);

	if (cut >= 0)
		return (unsigned)cut;
	log_warn("end the connections to %s", inet_ntoa(server));
	return 0;
}

struct tickler {
	int raw;
	struct in_addr server;
};

static void tickle(const struct tcp_connection *connection, void *context)
{
	const struct inet_diag_sockid *id = &connection->message.id;
	const struct tickler *tickler = context;
	const struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr = {id->idiag_src[0]}};
	const struct visitor client = {.client = ipv4_mapped(&id->idiag_src[0]),
				       .server = ipv4_mapped(&id->idiag_dst[0]),
				       .client_port = ntohs(id->idiag_sport),
				       .server_port = ntohs(id->idiag_dport)};
	uint8_t packet[VISITOR_PROBE_BYTES];

	if (id->idiag_dst[0] == tickler->server.s_addr &&
	    sendto(tickler->raw, packet, visitor_write_probe(&client, packet), MSG_DONTWAIT,
		   (const struct sockaddr *)&own, sizeof(own)) < 0)
		log_warn("tickle a connection to %s", inet_ntoa(tickler->server));
}

void moved_tickle(struct in_addr server, uint16_t port)
{
	struct tickler tickler = {socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW), server};
	struct netlink netlink;

	tcp_abort_open(&netlink);
	if (tickler.raw < 0 || netlink.fd < 0 ||
	    tcp_look(&netlink, AF_INET, 1U << TCP_LOOK_ESTABLISHED, port, tickle, &tickler) < 0)
		log_warn("tickle the connections to %s", inet_ntoa(server));
	if (netlink.fd >= 0)
		netlink_close(&netlink);
	if (tickler.raw >= 0)
		close(tickler.raw);
}
