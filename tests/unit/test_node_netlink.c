/* rtnetlink messages: what is read is never believed further than its length. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <net/if.h>
#include <arpa/inet.h>

#include "src/kernel/netlink.h"

static bool read_link(const char *name, uint32_t missing_bytes, struct netlink_link *link)
{
	static const uint8_t mac[MAC_BYTES] = {2, 0x56, 10, 77, 0, 101};
	const struct ifinfomsg info = {.ifi_index = 7, .ifi_flags = IFF_UP | IFF_RUNNING};
	struct nlmsghdr *message = netlink_request(RTM_NEWLINK, 0, &info);

	mnl_attr_put(message, IFLA_ADDRESS, sizeof(mac), mac);
	netlink_put_name(message, name);
	message->nlmsg_len -= missing_bytes;
	return netlink_read_link(message, link);
}

static void a_built_request_is_read_back(void **)
{
	struct netlink_link link;

	assert_true(read_link("svc0", 0, &link));
	assert_int_equal(link.index, 7);
	assert_int_equal(link.flags, IFF_UP | IFF_RUNNING);
	assert_string_equal(link.name, "svc0");
	assert_true(link.has_mac);
	assert_int_equal(link.mac[5], 101);
}

static void lengths_that_lie_are_refused(void **)
{
	struct netlink_link link;

	for (uint32_t missing_bytes = 4; missing_bytes <= 40; missing_bytes += 4)
		assert_false(read_link("svc0", missing_bytes, &link));
}

static void interface_names_have_their_bounds(void **)
{
	struct netlink_link link;

	assert_true(read_link("fifteen-letters", 0, &link));
	assert_string_equal(link.name, "fifteen-letters");
	assert_false(read_link("sixteen--letters", 0, &link));
	assert_false(read_link("", 0, &link));
}

static void addresses_are_ipv4_and_local(void **)
{
	const struct ifaddrmsg info = {.ifa_family = AF_INET, .ifa_prefixlen = 24, .ifa_index = 2};
	const uint32_t own = htonl(0x0a4d000b), peer = htonl(0x0a4d000c);
	struct nlmsghdr *message = netlink_request(RTM_NEWADDR, 0, &info);
	struct netlink_address address;

	mnl_attr_put_u32(message, IFA_ADDRESS, peer);
	assert_false(netlink_read_address(message, &address));

	mnl_attr_put_u32(message, IFA_LOCAL, own);
	assert_true(netlink_read_address(message, &address));
	assert_int_equal(address.address.s_addr, own);
	assert_int_equal(address.length, 24);
	assert_int_equal(address.index, 2);

	((struct ifaddrmsg *)mnl_nlmsg_get_payload(message))->ifa_prefixlen = 33;
	assert_false(netlink_read_address(message, &address));
}

static void the_kernels_errors_are_numbers_of_errno(void **)
{
	[[gnu::cleanup(netlink_close)]] struct netlink netlink;
	struct netlink_link link;
	char name[2000] = "";

	assert_int_equal(netlink_open(&netlink, 0), 0);
	assert_int_equal(netlink_link_find(&netlink, "no-such-link", &link), -1);
	assert_int_equal(errno, ENODEV);
	memset(name, 'a', sizeof(name) - 1);
	assert_int_equal(netlink_link_find(&netlink, name, &link), -1);
	assert_int_equal(netlink_link_find(&netlink, "lo", &link), 0);
	assert_true(link.flags & IFF_LOOPBACK);
}

static void a_late_answer_is_not_taken_for_the_next(void **)
{
	[[gnu::cleanup(netlink_close)]] struct netlink netlink;
	struct nlmsghdr *earlier = netlink_request(RTM_GETLINK, NLM_F_ACK, &(struct ifinfomsg){});
	struct netlink_link link;

	assert_int_equal(netlink_open(&netlink, 0), 0);
	netlink_put_name(earlier, "no-such-link");
	assert_true(send(netlink.fd, earlier, earlier->nlmsg_len, 0) > 0);
	assert_int_equal(netlink_link_find(&netlink, "lo", &link), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_built_request_is_read_back),
		cmocka_unit_test(lengths_that_lie_are_refused),
		cmocka_unit_test(interface_names_have_their_bounds),
		cmocka_unit_test(addresses_are_ipv4_and_local),
		cmocka_unit_test(the_kernels_errors_are_numbers_of_errno),
		cmocka_unit_test(a_late_answer_is_not_taken_for_the_next),
	};

	return cmocka_run_group_tests_name("netlink messages", tests, NULL, NULL);
}
