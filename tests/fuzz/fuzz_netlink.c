/* Any bytes as a message of rtnetlink: every attribute stays inside what was received. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "src/kernel/arp.h"
#include "src/kernel/ndp.h"
#include "src/kernel/netlink.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct netlink_address address;
	struct netlink_link link;
	struct arp_packet packet;

	if (size >= sizeof(struct nlmsghdr)) {
		struct nlmsghdr *message = memcpy(calloc(1, (size + 3) / 4 * 4), data, size);

		message->nlmsg_len = (uint32_t)size;
		if (netlink_read_link(message, &link))
			assert(link.index > 0 && strlen(link.name) < sizeof(link.name));
		if (netlink_read_address(message, &address))
			assert(address.index > 0 && address.length <= 32);
		free(message);
	}
	arp_read(data, size, &packet);
	ndp_conflicts(data, size, &in6addr_any, (const uint8_t[MAC_BYTES]){0});
	return 0;
}
