#include "src/kernel/tcp_look.h"

#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

struct looking {
	tcp_look_fn *show;
	void *context;
};

static void see(const struct nlmsghdr *message, void *context)
{
	const struct looking *looking = context;
	struct tcp_connection connection = {};

	if (message->nlmsg_type != SOCK_DIAG_BY_FAMILY ||
	    mnl_nlmsg_get_payload_len(message) < sizeof(connection.message))
		return;
	memcpy(&connection.message, mnl_nlmsg_get_payload(message), sizeof(connection.message));
	netlink_for_each_attribute (attribute, message, sizeof(connection.message))
		if (mnl_attr_get_type(attribute) == INET_DIAG_INFO)
			memcpy(&connection.info, mnl_attr_get_payload(attribute),
			       MIN(mnl_attr_get_payload_len(attribute), sizeof(connection.info)));
	looking->show(&connection, looking->context);
}

int tcp_look(struct netlink *netlink, uint8_t family, uint32_t states, uint16_t remote_port,
	     tcp_look_fn *show, void *context)
{
	const struct inet_diag_req_v2 which = {
		.sdiag_family = family,
		.sdiag_protocol = IPPROTO_TCP,
		.idiag_ext = 1 << (INET_DIAG_INFO - 1),
		.idiag_states = states,
		.id.idiag_dport = htons(remote_port),
	};
	struct looking looking = {show, context};

	struct nlmsghdr *request = netlink_request(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &which);
	return netlink_exchange(netlink, request, see, &looking);
}

bool tcp_look_is_at(const struct tcp_connection *connection, const struct cluster_address *address)
{
	const uint32_t *local = connection->message.id.idiag_src;
	const uint32_t held = address->address.address.s_addr;

	if (connection->message.idiag_family == AF_INET)
		return local[0] == held;
	if (address->address6.length > 0 &&
	    memcmp(local, &address->address6.address, sizeof(struct in6_addr)) == 0)
		return true;
	return local[0] == 0 && local[1] == 0 && local[2] == htonl(0xffff) && local[3] == held;
}
