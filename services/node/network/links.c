#include "services/node/network/links.h"

#include <arpa/inet.h>

#include "services/node/network/feature.h"
#include "src/kernel/namespace.h"

#define CREATE	       (NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL)
#define WINDOW_BYTES   (256 << 10) /* 2 Gbit/s at a round trip of 1 ms */
#define WINDOW_PACKETS 192

static void begin_link(struct netlink_request *request, uint16_t flags, int index)
{
	const struct ifinfomsg header = {.ifi_index = index};

	netlink_begin(request, RTM_NEWLINK, flags, &header, sizeof(header));
}

int link_rename(struct netlink *netlink, int index, const char *name)
{
	struct netlink_request request;

	begin_link(&request, NLM_F_ACK, index);
	netlink_put_string(&request, IFLA_IFNAME, name);
	return netlink_exchange(netlink, &request, NULL, NULL);
}

int link_set_mtu(struct netlink *netlink, int index, uint32_t mtu)
{
	struct netlink_request request;

	begin_link(&request, NLM_F_ACK, index);
	netlink_put_u32(&request, IFLA_MTU, mtu);
	return netlink_exchange(netlink, &request, NULL, NULL);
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
	struct netlink_request request;

	netlink_begin(&request, RTM_NEWROUTE,
		      network->length ? NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE : CREATE, &header,
		      sizeof(header));
	netlink_put(&request, RTA_DST, network->bytes, bytes);
	if (gateway->family)
		netlink_put(&request, RTA_GATEWAY, gateway->bytes, bytes);
	netlink_put_u32(&request, RTA_OIF, (uint32_t)index);
	return netlink_exchange(netlink, &request, NULL, NULL);
}

/* Returns the mark of IFLA_LINKINFO. */
static size_t begin_kind(struct netlink_request *request, const char *name, const char *kind,
			 int target)
{
	begin_link(request, CREATE, 0);
	netlink_put_string(request, IFLA_IFNAME, name);
	netlink_put_u32(request, IFLA_NET_NS_FD, (uint32_t)target);
	const size_t info = netlink_nest_begin(request, IFLA_LINKINFO);
	netlink_put_string(request, IFLA_INFO_KIND, kind);
	return info;
}

int link_create_wireguard(struct netlink *netlink, int target)
{
	struct netlink_request request;

	netlink_nest_end(&request, begin_kind(&request, TUNNEL_LINK, "wireguard", target));
	return netlink_exchange(netlink, &request, NULL, NULL);
}

int link_create_vxlan(struct netlink *netlink, int target, struct in_addr own)
{
	struct netlink_request request;
	uint8_t mac[MAC_BYTES];
	const size_t info = begin_kind(&request, CLUSTER_LINK, "vxlan", target);
	const size_t data = netlink_nest_begin(&request, IFLA_INFO_DATA);

	netlink_put_u32(&request, IFLA_VXLAN_ID, 1);
	netlink_put_u32(&request, IFLA_VXLAN_LOCAL, own.s_addr);
	netlink_put(&request, IFLA_VXLAN_PORT, &(uint16_t){htons(VXLAN_PORT)}, sizeof(uint16_t));
	/* A frame for a forgotten MAC address would go to every node. */
	netlink_put_u32(&request, IFLA_VXLAN_AGEING, 0);
	netlink_nest_end(&request, data);
	netlink_nest_end(&request, info);
	namespace_mac(own, mac);
	netlink_put(&request, IFLA_ADDRESS, mac, sizeof(mac));
	return netlink_exchange(netlink, &request, NULL, NULL);
}

int link_set_flooding(struct netlink *netlink, int index, struct in_addr peer, bool on)
{
	static const uint8_t unknown[MAC_BYTES];
	const struct ndmsg header = {.ndm_family = AF_BRIDGE,
				     .ndm_ifindex = index,
				     .ndm_state = NUD_PERMANENT,
				     .ndm_flags = NTF_SELF};
	struct netlink_request request;

	netlink_begin(&request, on ? RTM_NEWNEIGH : RTM_DELNEIGH,
		      on ? NLM_F_ACK | NLM_F_CREATE | NLM_F_APPEND : NLM_F_ACK, &header,
		      sizeof(header));
	netlink_put(&request, NDA_LLADDR, unknown, sizeof(unknown));
	netlink_put_u32(&request, NDA_DST, peer.s_addr);
	return netlink_exchange(netlink, &request, NULL, NULL);
}

int link_limit_windows(struct netlink *netlink, int index, const struct ipv4_prefix *own)
{
	const struct rtmsg header = {.rtm_family = AF_INET,
				     .rtm_dst_len = own->length,
				     .rtm_table = RT_TABLE_MAIN,
				     .rtm_protocol = RTPROT_STATIC,
				     .rtm_scope = RT_SCOPE_LINK,
				     .rtm_type = RTN_UNICAST};
	struct netlink_request request;

	netlink_begin(&request, RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, &header,
		      sizeof(header));
	netlink_put_u32(&request, RTA_DST, network_of(own->address, own->length).s_addr);
	netlink_put_u32(&request, RTA_PREFSRC, own->address.s_addr);
	netlink_put_u32(&request, RTA_OIF, (uint32_t)index);
	const size_t metrics = netlink_nest_begin(&request, RTA_METRICS);
	netlink_put_u32(&request, RTAX_LOCK, 1U << RTAX_CWND);
	netlink_put_u32(&request, RTAX_CWND, WINDOW_PACKETS);
	netlink_put_u32(&request, RTAX_WINDOW, WINDOW_BYTES);
	netlink_nest_end(&request, metrics);
	return netlink_exchange(netlink, &request, NULL, NULL);
}
