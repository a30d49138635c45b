#include "src/kernel/netlink.h"

#include <errno.h>
#include <net/if.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "src/base/clock.h"
#include "src/base/descriptor.h"

/* A dump comes in parts of up to 32 KiB (NLMSG_GOODSIZE rounded up by the kernel); never more for
 * one read. */
#define ANSWER_BYTES 32768
/* The kernel answers from within sendto(); this only guards against a request that is never
 * answered. */
#define ANSWER_TIMEOUT_MS 5000

int netlink_open(struct netlink *netlink, uint32_t groups)
{
	const struct sockaddr_nl local = {.nl_family = AF_NETLINK, .nl_groups = groups};

	netlink->sequence = 0;
	netlink->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (netlink->fd < 0)
		return -1;
	if (bind(netlink->fd, (const struct sockaddr *)&local, sizeof(local)) < 0) {
		netlink_close(netlink);
		return -1;
	}
	return 0;
}

void netlink_close(struct netlink *netlink)
{
	fd_drop(&netlink->fd);
}

/* One datagram from the kernel (and nobody else), by the deadline. Its size, or -1. */
static ssize_t receive(struct netlink *netlink, void *buffer, size_t bytes, int64_t deadline_ms)
{
	for (;;) {
		int64_t left_ms = deadline_ms - (int64_t)clock_now_ms(CLOCK_MONOTONIC);
		struct pollfd wait = {.fd = netlink->fd, .events = POLLIN};
		int ready = poll(&wait, 1, left_ms > 0 ? (int)left_ms : 0);
		if (ready == 0) {
			errno = ETIMEDOUT;
			return -1;
		}
		if (ready < 0) {
			if (errno == EINTR)
				continue;
			return -1;
		}

		struct sockaddr_nl from;
		struct iovec part = {.iov_base = buffer, .iov_len = bytes};
		struct msghdr message = {.msg_name = &from,
					 .msg_namelen = sizeof(from),
					 .msg_iov = &part,
					 .msg_iovlen = 1};
		ssize_t got = recvmsg(netlink->fd, &message, MSG_DONTWAIT);
		if (got < 0) {
			if (errno == EINTR || errno == EAGAIN)
				continue;
			return -1;
		}
		if (message.msg_namelen != sizeof(from) || from.nl_pid != 0)
			continue;
		if (message.msg_flags & MSG_TRUNC) {
			errno = EBADMSG;
			return -1;
		}
		return got;
	}
}

struct nlmsghdr *netlink_begin(void *room, uint16_t type, uint16_t flags, const void *header,
			       size_t header_bytes)
{
	struct nlmsghdr *request = mnl_nlmsg_put_header(room);

	request->nlmsg_type = type;
	request->nlmsg_flags = NLM_F_REQUEST | flags;
	memcpy(mnl_nlmsg_put_extra_header(request, header_bytes), header, header_bytes);
	return request;
}

void netlink_put_name(struct nlmsghdr *request, const char *name)
{
	mnl_attr_put(request, IFLA_IFNAME, strnlen(name, NETLINK_INTERFACE_NAME_BYTES) + 1, name);
}

/* Not mnl_cb_run(): that fails on a late answer, and on a dump during which an address changed. */
int netlink_exchange(struct netlink *netlink, struct nlmsghdr *request, netlink_visit_fn *visit,
		     void *context)
{
	const int64_t deadline_ms = (int64_t)clock_now_ms(CLOCK_MONOTONIC) + ANSWER_TIMEOUT_MS;
	struct nlmsghdr buffer[ANSWER_BYTES / sizeof(struct nlmsghdr)];
	int left;

	request->nlmsg_seq = ++netlink->sequence;
	if (send(netlink->fd, request, request->nlmsg_len, 0) < 0)
		return -1;
	while ((left = (int)receive(netlink, buffer, sizeof(buffer), deadline_ms)) >= 0) {
		for (const struct nlmsghdr *message = buffer; mnl_nlmsg_ok(message, left);
		     message = mnl_nlmsg_next(message, &left)) {
			if (message->nlmsg_seq != request->nlmsg_seq)
				continue; /* of an earlier request that had timed out */
			if (message->nlmsg_type == NLMSG_ERROR) {
				errno = -((struct nlmsgerr *)mnl_nlmsg_get_payload(message))->error;
				return errno ? -1 : 0;
			}
			if (message->nlmsg_type == NLMSG_DONE)
				return 0;
			if (visit != NULL)
				visit(message, context);
		}
	}
	return -1;
}

int netlink_send(struct netlink *netlink, struct nlmsghdr *request)
{
	return netlink_exchange(netlink, request, NULL, NULL);
}

bool netlink_read_link(const struct nlmsghdr *message, struct netlink_link *link)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(message);

	if (message->nlmsg_type != RTM_NEWLINK ||
	    mnl_nlmsg_get_payload_len(message) < sizeof(*info))
		return false;
	*link = (struct netlink_link){.index = info->ifi_index, .flags = info->ifi_flags};
	netlink_for_each_attribute (attribute, message, sizeof(*info)) {
		const uint16_t type = mnl_attr_get_type(attribute);
		const size_t bytes = mnl_attr_get_payload_len(attribute);

		if (type == IFLA_IFNAME && bytes <= sizeof(link->name) &&
		    mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) == 0) {
			memcpy(link->name, mnl_attr_get_str(attribute), bytes);
		} else if (type == IFLA_ADDRESS && bytes == MAC_BYTES) {
			memcpy(link->mac, mnl_attr_get_payload(attribute), bytes);
			link->has_mac = true;
		}
	}
	return link->index > 0 && link->name[0] != '\0';
}

bool netlink_read_address(const struct nlmsghdr *message, struct netlink_address *address)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(message);

	if ((message->nlmsg_type != RTM_NEWADDR && message->nlmsg_type != RTM_DELADDR) ||
	    mnl_nlmsg_get_payload_len(message) < sizeof(*info) || info->ifa_family != AF_INET ||
	    info->ifa_prefixlen > 32 || (int)info->ifa_index <= 0)
		return false;
	netlink_for_each_attribute (attribute, message, sizeof(*info)) {
		/* IFA_ADDRESS is the peer's on a point-to-point link. */
		if (mnl_attr_get_type(attribute) != IFA_LOCAL ||
		    mnl_attr_validate(attribute, MNL_TYPE_U32) < 0)
			continue;
		*address = (struct netlink_address){.index = (int)info->ifa_index,
						    .address = {mnl_attr_get_u32(attribute)},
						    .length = info->ifa_prefixlen};
		return true;
	}
	return false;
}

static void keep_link(const struct nlmsghdr *message, void *context)
{
	struct netlink_link link;

	if (netlink_read_link(message, &link))
		*(struct netlink_link *)context = link;
}

static int link_ask(struct netlink *netlink, int index, const char *name, struct netlink_link *link)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC, .ifi_index = index};

	link->index = 0;
	struct nlmsghdr *request = netlink_request(RTM_GETLINK, NLM_F_ACK, &info);
	if (name != NULL)
		netlink_put_name(request, name);
	if (netlink_exchange(netlink, request, keep_link, link) < 0)
		return -1;
	if (link->index == 0) {
		errno = EBADMSG;
		return -1;
	}
	return 0;
}

int netlink_link_find(struct netlink *netlink, const char *name, struct netlink_link *link)
{
	return link_ask(netlink, 0, name, link);
}

int netlink_link_get(struct netlink *netlink, int index, struct netlink_link *link)
{
	return link_ask(netlink, index, NULL, link);
}

int netlink_link_set_up(struct netlink *netlink, int index, bool up)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC,
				 .ifi_index = index,
				 .ifi_flags = up ? IFF_UP : 0,
				 .ifi_change = IFF_UP};

	struct nlmsghdr *request = netlink_request(RTM_NEWLINK, NLM_F_ACK, &info);
	return netlink_send(netlink, request);
}

int netlink_link_delete(struct netlink *netlink, int index)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC, .ifi_index = index};

	struct nlmsghdr *request = netlink_request(RTM_DELLINK, NLM_F_ACK, &info);
	return netlink_send(netlink, request);
}

static void put_macvlan(struct nlmsghdr *request, uint32_t mode)
{
	struct nlattr *link_info = mnl_attr_nest_start(request, IFLA_LINKINFO);

	mnl_attr_put_strz(request, IFLA_INFO_KIND, "macvlan");
	struct nlattr *data = mnl_attr_nest_start(request, IFLA_INFO_DATA);
	mnl_attr_put_u32(request, IFLA_MACVLAN_MODE, mode);
	mnl_attr_nest_end(request, data);
	mnl_attr_nest_end(request, link_info);
}

int netlink_macvlan_create(struct netlink *netlink, const char *name, int parent,
			   const uint8_t mac[MAC_BYTES], int netns_fd)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC};

	struct nlmsghdr *request =
		netlink_request(RTM_NEWLINK, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, &info);
	netlink_put_name(request, name);
	mnl_attr_put_u32(request, IFLA_LINK, (uint32_t)parent);
	mnl_attr_put_u32(request, IFLA_NET_NS_FD, (uint32_t)netns_fd);
	mnl_attr_put(request, IFLA_ADDRESS, MAC_BYTES, mac);
	put_macvlan(request, MACVLAN_MODE_BRIDGE);
	return netlink_send(netlink, request);
}

/* "source" takes packets from senders on a list only, and there is none on it (linux/if_link.h). */
int netlink_macvlan_hear(struct netlink *netlink, int index, bool hears)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC, .ifi_index = index};

	struct nlmsghdr *request = netlink_request(RTM_NEWLINK, NLM_F_ACK, &info);
	put_macvlan(request, hears ? MACVLAN_MODE_BRIDGE : MACVLAN_MODE_SOURCE);
	return netlink_send(netlink, request);
}

static int address_change(struct netlink *netlink, uint16_t type, uint16_t flags, int index,
			  struct in_addr address, uint8_t length)
{
	struct ifaddrmsg info = {.ifa_family = AF_INET,
				 .ifa_prefixlen = length,
				 .ifa_scope = RT_SCOPE_UNIVERSE,
				 .ifa_index = (uint32_t)index};

	struct nlmsghdr *request = netlink_request(type, (uint16_t)(NLM_F_ACK | flags), &info);
	mnl_attr_put(request, IFA_LOCAL, sizeof(address), &address);
	mnl_attr_put(request, IFA_ADDRESS, sizeof(address), &address);
	if (type == RTM_NEWADDR && length < 31) {
		struct in_addr broadcast = address;
		broadcast.s_addr |= htonl(UINT32_MAX >> length);
		mnl_attr_put(request, IFA_BROADCAST, sizeof(broadcast), &broadcast);
	}
	return netlink_send(netlink, request);
}

int netlink_address_add(struct netlink *netlink, int index, struct in_addr address, uint8_t length)
{
	return address_change(netlink, RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, index, address,
			      length);
}

int netlink_address_delete(struct netlink *netlink, int index, struct in_addr address,
			   uint8_t length)
{
	return address_change(netlink, RTM_DELADDR, 0, index, address, length);
}

static int address6_change(struct netlink *netlink, uint16_t type, uint16_t flags, int index,
			   const struct ipv6_prefix *address)
{
	const struct ifa_cacheinfo life = {.ifa_prefered = 0, .ifa_valid = UINT32_MAX};
	struct ifaddrmsg info = {.ifa_family = AF_INET6,
				 .ifa_prefixlen = address->length,
				 .ifa_flags = IFA_F_NODAD,
				 .ifa_index = (uint32_t)index};

	struct nlmsghdr *request = netlink_request(type, (uint16_t)(NLM_F_ACK | flags), &info);
	mnl_attr_put(request, IFA_LOCAL, sizeof(address->address), &address->address);
	mnl_attr_put(request, IFA_CACHEINFO, sizeof(life), &life);
	return netlink_send(netlink, request);
}

int netlink_address6_add(struct netlink *netlink, int index, const struct ipv6_prefix *address)
{
	return address6_change(netlink, RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, index, address);
}

int netlink_address6_delete(struct netlink *netlink, int index, const struct ipv6_prefix *address)
{
	return address6_change(netlink, RTM_DELADDR, 0, index, address);
}

static void match_address(const struct nlmsghdr *message, void *context)
{
	struct netlink_address *wanted = context, seen;

	if (netlink_read_address(message, &seen) && wanted->index == 0 &&
	    seen.address.s_addr == wanted->address.s_addr)
		*wanted = seen;
}

int netlink_address_find(struct netlink *netlink, struct in_addr address,
			 struct netlink_address *found)
{
	struct ifaddrmsg info = {.ifa_family = AF_INET};

	*found = (struct netlink_address){.address = address};
	struct nlmsghdr *request = netlink_request(RTM_GETADDR, NLM_F_DUMP, &info);
	if (netlink_exchange(netlink, request, match_address, found) < 0)
		return -1;
	if (found->index == 0) {
		errno = EADDRNOTAVAIL;
		return -1;
	}
	return 0;
}

int netlink_route_add_default(struct netlink *netlink, struct in_addr gateway)
{
	struct rtmsg info = {.rtm_family = AF_INET,
			     .rtm_table = RT_TABLE_MAIN,
			     .rtm_protocol = RTPROT_STATIC,
			     .rtm_scope = RT_SCOPE_UNIVERSE,
			     .rtm_type = RTN_UNICAST};

	struct nlmsghdr *request =
		netlink_request(RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, &info);
	mnl_attr_put(request, RTA_GATEWAY, sizeof(gateway), &gateway);
	return netlink_send(netlink, request);
}

/*
 * The state is asked for after the subscription: a change between the two is either in the answer
 * or arrives as a notice. The question goes over a second socket, so that notices do not mix with
 * its answer.
 */
int netlink_wait_carrier(struct netlink *netlink, int index, int timeout_ms)
{
	int64_t deadline_ms = (int64_t)clock_now_ms(CLOCK_MONOTONIC) + timeout_ms;
	struct netlink_link link;

	for (;;) {
		[[gnu::cleanup(netlink_close)]] struct netlink asking;

		if (netlink_open(&asking, 0) < 0 || netlink_link_get(&asking, index, &link) < 0)
			return -1;
		if (link.flags & IFF_RUNNING)
			return 0;

		uint8_t buffer[8192];
		ssize_t got = receive(netlink, buffer, sizeof(buffer), deadline_ms);
		/* Notices may be lost or too long to read whole: then, too, the state is asked for
		 * again. */
		if (got < 0 && errno != ENOBUFS && errno != EBADMSG)
			return -1;
	}
}
