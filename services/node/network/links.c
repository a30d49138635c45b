#include "services/node/network/links.h"

#include <arpa/inet.h>

#include "services/node/network/feature.h"
#include "src/kernel/namespace.h"

#define CREATE	       (NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL)
#define WINDOW_BYTES   (256 << 10) /* 2 Gbit/s at a round trip of 1 ms */
#define WINDOW_PACKETS 192

#define link_request(flags, index) \
	netlink_request(RTM_NEWLINK, flags, &(struct ifinfomsg){.ifi_index = (index)})

int link_rename(struct netlink *netlink, int index, const char *name)
{
	struct nlmsghdr *request = link_request(NLM_F_ACK, index);

	netlink_put_name(request, name);
	return netlink_send(netlink, request);
}

int link_set_mtu(struct netlink *netlink, int index, uint32_t mtu)
{
	struct nlmsghdr *request = link_request(NLM_F_ACK, index);

	mnl_attr_put_u32(request, IFLA_MTU, mtu);
	return netlink_send(netlink, request);
}

int link_add_route(struct netlink *netlink, int index, const struct ip_prefix *network,
		   const struct ip_prefix *gateway)
{
	const size_t bytes =
		network->family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
	const struct rtmsg header = {.rtm_family = network->family,
				     .rtm_dst_len = network->length,
				     .rtm_table = RT_TABLE_MAIN,
				     .rtm_protocol = RTPROT_STATIC,
				     .rtm_scope =
					     gateway->family ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK,
				     .rtm_type = RTN_UNICAST,
				     .rtm_flags = gateway->family ? RTNH_F_ONLINK : 0};

	struct nlmsghdr *request = netlink_request(
		RTM_NEWROUTE, network->length ? NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE : CREATE,
		&header);
	mnl_attr_put(request, RTA_DST, bytes, network->bytes);
	if (gateway->family)
		mnl_attr_put(request, RTA_GATEWAY, bytes, gateway->bytes);
	mnl_attr_put_u32(request, RTA_OIF, (uint32_t)index);
	return netlink_send(netlink, request);
}

/* Returns IFLA_LINKINFO, which is still open. */
static struct nlattr *begin_kind(struct nlmsghdr *request, const char *name, const char *kind,
				 int target)
{
	netlink_put_name(request, name);
	mnl_attr_put_u32(request, IFLA_NET_NS_FD, (uint32_t)target);
	struct nlattr *info = mnl_attr_nest_start(request, IFLA_LINKINFO);
	mnl_attr_put_strz(request, IFLA_INFO_KIND, kind);
	return info;
}

int link_create_wireguard(struct netlink *netlink, int target)
{
	struct nlmsghdr *request = link_request(CREATE, 0);

	mnl_attr_nest_end(request, begin_kind(request, TUNNEL_LINK, "wireguard", target));
	return netlink_send(netlink, request);
}

int link_create_vxlan(struct netlink *netlink, int target, struct in_addr own)
{
	struct nlmsghdr *request = link_request(CREATE, 0);
	uint8_t mac[MAC_BYTES];
	struct nlattr *info = begin_kind(request, CLUSTER_LINK, "vxlan", target);
	struct nlattr *data = mnl_attr_nest_start(request, IFLA_INFO_DATA);

	mnl_attr_put_u32(request, IFLA_VXLAN_ID, 1);
	mnl_attr_put_u32(request, IFLA_VXLAN_LOCAL, own.s_addr);
	mnl_attr_put_u16(request, IFLA_VXLAN_PORT, htons(VXLAN_PORT));
	/* A frame for a forgotten MAC address would go to every node. */
	mnl_attr_put_u32(request, IFLA_VXLAN_AGEING, 0);
	mnl_attr_nest_end(request, data);
	mnl_attr_nest_end(request, info);
	namespace_mac(own, mac);
	mnl_attr_put(request, IFLA_ADDRESS, sizeof(mac), mac);
	return netlink_send(netlink, request);
}

int link_set_flooding(struct netlink *netlink, int index, struct in_addr peer, bool on)
{
	static const uint8_t unknown[MAC_BYTES];
	const struct ndmsg header = {.ndm_family = AF_BRIDGE,
				     .ndm_ifindex = index,
				     .ndm_state = NUD_PERMANENT,
				     .ndm_flags = NTF_SELF};

	struct nlmsghdr *request =
		netlink_request(on ? RTM_NEWNEIGH : RTM_DELNEIGH,
				on ? NLM_F_ACK | NLM_F_CREATE | NLM_F_APPEND : NLM_F_ACK, &header);
	mnl_attr_put(request, NDA_LLADDR, sizeof(unknown), unknown);
	mnl_attr_put_u32(request, NDA_DST, peer.s_addr);
	return netlink_send(netlink, request);
}

int link_limit_windows(struct netlink *netlink, int index, const struct ipv4_prefix *own)
{
	const struct rtmsg header = {.rtm_family = AF_INET,
				     .rtm_dst_len = own->length,
				     .rtm_table = RT_TABLE_MAIN,
				     .rtm_protocol = RTPROT_STATIC,
				     .rtm_scope = RT_SCOPE_LINK,
				     .rtm_type = RTN_UNICAST};

	struct nlmsghdr *request =
		netlink_request(RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, &header);
	mnl_attr_put_u32(request, RTA_DST, network_of(own->address, own->length).s_addr);
	mnl_attr_put_u32(request, RTA_PREFSRC, own->address.s_addr);
	mnl_attr_put_u32(request, RTA_OIF, (uint32_t)index);
	struct nlattr *metrics = mnl_attr_nest_start(request, RTA_METRICS);
	mnl_attr_put_u32(request, RTAX_LOCK, 1U << RTAX_CWND);
	mnl_attr_put_u32(request, RTAX_CWND, WINDOW_PACKETS);
	mnl_attr_put_u32(request, RTAX_WINDOW, WINDOW_BYTES);
	mnl_attr_nest_end(request, metrics);
	return netlink_send(netlink, request);
}
