/*
 * An address that is about to move hears nothing more, but answers still leave. A server whose
 * answers went nowhere was asked again on the next node for what it had done.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "skip.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <sys/socket.h>

#include "src/kernel/netlink.h"
#include "tests/unit/own_network.h"

#define PROTOCOL    0x88b5 /* for experiments (IEEE 802) */
#define PATIENCE_MS 30000  /* for what must arrive */

static const uint8_t service_mac[MAC_BYTES] = {2, 0x56, 10, 77, 0, 101};

struct wire {
	struct netlink netlink;
	struct netlink_link far, service;
	int far_fd, service_fd;
};

static int packet_socket(int index)
{
	const struct sockaddr_ll where = {
		.sll_family = AF_PACKET, .sll_protocol = htons(PROTOCOL), .sll_ifindex = index};
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(PROTOCOL));

	assert_true(fd >= 0);
	assert_int_equal(bind(fd, (const struct sockaddr *)&where, sizeof(where)), 0);
	return fd;
}

static void up(struct wire *wire, const char *name, struct netlink_link *link)
{
	assert_int_equal(netlink_link_find(&wire->netlink, name, link), 0);
	assert_int_equal(netlink_link_set_up(&wire->netlink, link->index, true), 0);
}

/* near, one end of a cable, with the address's interface on it; far, the other end. */
static bool lay(struct wire *wire)
{
	struct ifinfomsg info = {.ifi_family = AF_UNSPEC};
	struct netlink_link near;

	own_network();
	assert_int_equal(netlink_open(&wire->netlink, 0), 0);
	struct nlmsghdr *request =
		netlink_request(RTM_NEWLINK, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, &info);
	mnl_attr_put_strz(request, IFLA_IFNAME, "near");
	struct nlattr *nest = mnl_attr_nest_start(request, IFLA_LINKINFO);
	mnl_attr_put_strz(request, IFLA_INFO_KIND, "veth");
	mnl_attr_nest_end(request, nest);
	if (netlink_send(&wire->netlink, request) < 0)
		return false;
	up(wire, "near", &near);
	up(wire, "veth0", &wire->far);
	int here = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
	if (netlink_macvlan_create(&wire->netlink, "svc0", near.index, service_mac, here) < 0)
		return false;
	close(here);
	up(wire, "svc0", &wire->service);
	wire->far_fd = packet_socket(wire->far.index);
	wire->service_fd = packet_socket(wire->service.index);
	return true;
}

/* Whether a byte that is sent there arrives here within that time. */
static bool passes(int from, const struct netlink_link *out, const uint8_t mac[MAC_BYTES], int to,
		   int wait_ms)
{
	struct sockaddr_ll target = {.sll_family = AF_PACKET,
				     .sll_protocol = htons(PROTOCOL),
				     .sll_ifindex = out->index,
				     .sll_halen = MAC_BYTES};
	struct pollfd wait = {.fd = to, .events = POLLIN};
	uint8_t byte = 1;

	memcpy(target.sll_addr, mac, MAC_BYTES);
	assert_int_equal(
		sendto(from, &byte, 1, 0, (const struct sockaddr *)&target, sizeof(target)), 1);
	if (poll(&wait, 1, wait_ms) != 1)
		return false;
	assert_int_equal(recv(to, &byte, 1, 0), 1);
	return true;
}

static void one_that_is_deaf_still_speaks(void **state)
{
	struct wire wire;

	(void)state;
	if (!lay(&wire))
		skip_because("needs a network namespace with macvlan");
	for (int round = 0; round < 2; round++) {
		assert_true(
			passes(wire.far_fd, &wire.far, service_mac, wire.service_fd, PATIENCE_MS));
		assert_int_equal(netlink_macvlan_hear(&wire.netlink, wire.service.index, false), 0);
		assert_false(passes(wire.far_fd, &wire.far, service_mac, wire.service_fd, 200));
		assert_true(passes(wire.service_fd, &wire.service, wire.far.mac, wire.far_fd,
				   PATIENCE_MS));
		assert_int_equal(netlink_macvlan_hear(&wire.netlink, wire.service.index, true), 0);
	}
	netlink_close(&wire.netlink);
	close(wire.far_fd);
	close(wire.service_fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_that_is_deaf_still_speaks),
	};

	return cmocka_run_group_tests_name("macvlan", tests, NULL, NULL);
}
