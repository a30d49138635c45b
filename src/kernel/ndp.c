#include "src/kernel/ndp.h"

#include <netinet/icmp6.h>
#include <string.h>
#include <sys/socket.h>

#include "src/base/descriptor.h"

#define FLAG_OVERRIDE 0x20
#define TARGET_AT     8
#define OPTIONS_AT    24
#define OPTION_UNIT   8	  /* bytes: options count their length so */
#define HOP_LIMIT     255 /* neighbours hear no others: those may have come through a router */

void ndp_write(const struct in6_addr *address, const uint8_t mac[MAC_BYTES],
	       uint8_t bytes[NDP_ADVERTISEMENT_BYTES])
{
	memset(bytes, 0, NDP_ADVERTISEMENT_BYTES);
	bytes[0] = ND_NEIGHBOR_ADVERT;
	bytes[4] = FLAG_OVERRIDE;
	memcpy(bytes + TARGET_AT, address, sizeof(*address));
	bytes[OPTIONS_AT] = ND_OPT_TARGET_LINKADDR;
	bytes[OPTIONS_AT + 1] = 1;
	memcpy(bytes + OPTIONS_AT + 2, mac, MAC_BYTES);
}

bool ndp_conflicts(const uint8_t *bytes, size_t length, const struct in6_addr *address,
		   const uint8_t own_mac[MAC_BYTES])
{
	if (length < OPTIONS_AT || bytes[0] != ND_NEIGHBOR_ADVERT || bytes[1] != 0 ||
	    memcmp(bytes + TARGET_AT, address, sizeof(*address)) != 0)
		return false;
	for (size_t at = OPTIONS_AT; at + OPTION_UNIT <= length && bytes[at + 1] != 0;
	     at += (size_t)bytes[at + 1] * OPTION_UNIT)
		if (bytes[at] == ND_OPT_TARGET_LINKADDR)
			return memcmp(bytes + at + 2, own_mac, MAC_BYTES) != 0;
	return true;
}

int ndp_open(int interface_index, const struct in6_addr *address)
{
	const struct sockaddr_in6 local = {.sin6_family = AF_INET6, .sin6_addr = *address};
	const int hops = HOP_LIMIT, off = 0;
	/* A bit for each type; those that are set are kept out. */
	struct icmp6_filter filter;
	int fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);

	if (fd < 0)
		return -1;
	memset(&filter, 0xff, sizeof(filter));
	filter.icmp6_filt[ND_NEIGHBOR_ADVERT / 32] &= ~(1u << ND_NEIGHBOR_ADVERT % 32);
	if (setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof(filter)) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &interface_index,
		       sizeof(interface_index)) == 0 &&
	    setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) == 0 &&
	    setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &off, sizeof(off)) == 0 &&
	    bind(fd, (const struct sockaddr *)&local, sizeof(local)) == 0)
		return fd;
	return fd_close(fd, -1);
}

int ndp_announce(int fd, int interface_index, const uint8_t own_mac[MAC_BYTES],
		 const struct in6_addr *address)
{
	/* All nodes of the link. */
	const struct sockaddr_in6 to = {
		.sin6_family = AF_INET6,
		.sin6_addr = {.s6_addr = {0xff, 0x02, [15] = 1}},
		.sin6_scope_id = (uint32_t)interface_index,
	};
	uint8_t bytes[NDP_ADVERTISEMENT_BYTES];

	ndp_write(address, own_mac, bytes);
	return sendto(fd, bytes, sizeof(bytes), 0, (const struct sockaddr *)&to, sizeof(to)) < 0
		       ? -1
		       : 0;
}
