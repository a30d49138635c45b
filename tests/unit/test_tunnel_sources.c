/* A compromised node forges frames. The kernel runs the real rules, in a network namespace. */
#include <arpa/inet.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/node/network/feature.h"
#include "services/node/network/sources.h"
#include "src/base/subprocess.h"
#include "src/machine/machine.h"

enum { DATA = 11, PHP = 21, WEB = 61, STRANGER = 99, NFS = 101 }; /* 127.0.0.N */
enum { IP = 0x0800, ARP = 0x0806, VLAN = 0x8100 };

static int receiver = -1;

static struct sockaddr_in host(uint8_t number, uint16_t port)
{
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons(port),
				    .sin_addr = {htonl(0x7f000000U | number)}};
}

static int bound(uint8_t number, uint16_t port)
{
	const struct sockaddr_in address = host(number, port);
	const int fd = socket(AF_INET, SOCK_DGRAM, 0);

	assert_int_equal(bind(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 60},
				    sizeof(struct timeval)),
			 0);
	return fd;
}

static void send_frame(uint8_t sender, uint8_t mac, uint16_t type, uint8_t source, size_t bytes)
{
	uint8_t packet[100] = {[8 + 6] = 0x02,	     0x56,	   127, 0, 0, mac,
			       (uint8_t)(type >> 8), (uint8_t)type};
	const struct sockaddr_in to = host(1, VXLAN_PORT);
	const int fd = bound(sender, 0);

	memcpy(packet + 8 + 14 + (type == ARP ? 14 : 12), (uint8_t[]){127, 0, 0, source}, 4);
	assert_int_equal(sendto(fd, packet, bytes, 0, (const struct sockaddr *)&to, sizeof(to)),
			 bytes);
	close(fd);
}

/* An honest frame of another size follows it. */
static bool passes(uint8_t sender, uint8_t mac, uint16_t type, uint8_t source)
{
	char packet[100];

	send_frame(sender, mac, type, source, 99);
	send_frame(PHP, PHP, IP, PHP, 100);
	const ssize_t first = recv(receiver, packet, sizeof(packet), 0);
	assert_int_equal(first == 99 ? recv(receiver, packet, sizeof(packet), 0) : first, 100);
	return first == 99;
}

static void load_rules(void)
{
	static struct cluster cluster = {
		.node_count = 3,
		.node = {{.role = "data"}, {.role = "php"}, {.role = "web"}},
		.address_count = 1,
		.address = {{.role = "data"}}};
	char *const nft[] = {"/usr/sbin/nft", "-f", "-", NULL};
	char *rules = NULL;
	size_t bytes = 0;

	if (unshare(CLONE_NEWNET) < 0 || !subprocess_feed(nft, "table ip test {}\n")) {
		puts("skipped: needs root and nftables");
		skip();
	}
	machine_raise_loopback();
	cluster.node[0].address.address = host(DATA, 0).sin_addr;
	cluster.node[1].address.address = host(PHP, 0).sin_addr;
	cluster.node[2].address.address = host(WEB, 0).sin_addr;
	cluster.address[0].address.address = host(NFS, 0).sin_addr;
	FILE *out = open_memstream(&rules, &bytes);
	sources_print(out, &cluster);
	fclose(out);
	assert_true(subprocess_feed(nft, rules));
	free(rules);
}

static void a_node_has_only_its_own_and_its_roles_addresses(void **state)
{
	(void)state;
	load_rules();
	receiver = bound(1, VXLAN_PORT);
	assert_true(passes(WEB, WEB, IP, WEB));
	assert_true(passes(DATA, NFS, ARP, NFS));
	assert_false(passes(WEB, WEB, IP, PHP));   /* to write over NFS */
	assert_false(passes(WEB, WEB, ARP, NFS));  /* to attract the file traffic */
	assert_false(passes(WEB, NFS, IP, WEB));   /* the same by the MAC address */
	assert_false(passes(WEB, WEB, VLAN, WEB)); /* to hide the real header */
	assert_false(passes(STRANGER, WEB, IP, WEB));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_has_only_its_own_and_its_roles_addresses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
