#include "src/kernel/tcp_abort.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/kernel/netlink.h"
#include "src/kernel/tcp_look.h"

#define FOUND_MAX 256 /* a round; those beyond are found by the next */
#define ROUNDS	  16

struct found {
	struct in_addr address;
	uint8_t retransmits; /* at least */
	size_t count;
	struct inet_diag_sockid id[FOUND_MAX];
};

static void keep(const struct tcp_connection *connection, void *context)
{
	const struct inet_diag_sockid *id = &connection->message.id;
	struct found *found = context;

	if (found->count < FOUND_MAX && id->idiag_dst[0] == found->address.s_addr &&
	    connection->info.tcpi_retransmits >= found->retransmits)
		found->id[found->count++] = *id;
}

void tcp_abort_open(struct netlink *netlink)
{
	*netlink = (struct netlink){
		.fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG)};
}

int tcp_abort_one(struct netlink *netlink, uint8_t family, const struct inet_diag_sockid *id)
{
	const struct inet_diag_req_v2 which = {.sdiag_family = family,
					       .sdiag_protocol = IPPROTO_TCP,
					       .idiag_states = UINT32_MAX,
					       .id = *id};

	struct nlmsghdr *request = netlink_request(SOCK_DESTROY, NLM_F_ACK, &which);
	return netlink_send(netlink, request);
}

static int abort_found(struct netlink *netlink, const struct found *found)
{
	int aborted = 0;

	for (size_t i = 0; i < found->count; i++) {
		if (tcp_abort_one(netlink, AF_INET, &found->id[i]) == 0)
			aborted++;
		else if (errno != ENOENT) /* it has ended by itself */
			return -1;
	}
	return aborted;
}

static int abort_all(struct in_addr address, uint16_t port, uint32_t states, uint8_t retransmits)
{
	static struct found found;
	[[gnu::cleanup(netlink_close)]] struct netlink netlink;
	int aborted = 0, round;

	tcp_abort_open(&netlink);
	if (netlink.fd < 0)
		return -1;
	found.address = address;
	found.retransmits = retransmits;
	for (int i = 0; i < ROUNDS; i++) {
		found.count = 0;
		round = tcp_look(&netlink, AF_INET, states, port, keep, &found) < 0
				? -1
				: abort_found(&netlink, &found);
		if (round < 0)
			aborted = -1;
		else
			aborted += round;
		if (round < 0 || found.count < FOUND_MAX)
			break;
	}
	return aborted;
}

int tcp_abort(struct in_addr address, uint16_t port, bool unanswered)
{
	const uint32_t states =
		1u << TCP_LOOK_SYN_SENT |
		(unanswered ? 0
			    : 1u << TCP_LOOK_ESTABLISHED | 1u << TCP_LOOK_FIN_WAIT1 |
				      1u << TCP_LOOK_CLOSE_WAIT);

	return abort_all(address, port, states, 0);
}

int tcp_abort_retransmitting(struct in_addr address, uint16_t port)
{
	return abort_all(address, port, 1U << TCP_LOOK_ESTABLISHED, 1);
}
