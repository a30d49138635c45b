#include "src/kernel/tcp_look.h"

#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <string.h>
#include <sys/socket.h>

struct looking {
	tcp_look_fn *show;
	void *context;
};

static void find_info(const uint8_t *attributes, size_t bytes, struct tcp_info *info)
{
	struct rtattr head;

	for (size_t at = 0; bytes - at >= sizeof(head); at += RTA_ALIGN(head.rta_len)) {
		memcpy(&head, attributes + at, sizeof(head));
		if (head.rta_len < sizeof(head) || head.rta_len > bytes - at)
			return;
		size_t length = head.rta_len - sizeof(head);
		if (head.rta_type == INET_DIAG_INFO) {
			memcpy(info, attributes + at + sizeof(head),
			       length < sizeof(*info) ? length : sizeof(*info));
			return;
		}
		if (RTA_ALIGN(head.rta_len) > bytes - at)
			return;
	}
}

static void see(const struct netlink_answer *answer, void *context)
{
	const struct looking *looking = context;
	struct tcp_connection connection;

	memset(&connection, 0, sizeof(connection));
	if (answer->type != SOCK_DIAG_BY_FAMILY || answer->bytes < sizeof(connection.message))
		return;
	memcpy(&connection.message, answer->payload, sizeof(connection.message));
	find_info(answer->payload + sizeof(connection.message),
		  answer->bytes - sizeof(connection.message), &connection.info);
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
	struct netlink_request request;

	netlink_begin(&request, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &which, sizeof(which));
	return netlink_exchange(netlink, &request, see, &looking);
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
