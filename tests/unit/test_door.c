/*
 * Which packets an interface lets in while what came before is answered, as this kernel runs the
 * programs.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "skip.h"

#include "src/kernel/bpf.h"
#include "src/kernel/ingress_filter.h"

#define ACK 0x10
#define SYN 0x02
#define FIN 0x01
#define PSH 0x08

struct packet {
	const char *what;
	uint8_t bytes[128];
	size_t length;
};

/* Ethernet, IPv4 to 10.77.0.101, TCP with 12 bytes of options, and `payload` bytes. */
static struct packet tcp(const char *what, uint8_t flags, uint16_t payload)
{
	struct packet packet = {.what = what, .length = 14 + 20 + 32 + payload};
	const uint16_t total = htons((uint16_t)(20 + 32 + payload));
	const uint8_t to[] = {10, 77, 0, 101};

	packet.bytes[12] = 0x08;
	packet.bytes[14] = 0x45;
	memcpy(packet.bytes + 16, &total, 2);
	packet.bytes[23] = 6;
	memcpy(packet.bytes + 30, to, 4);
	packet.bytes[46] = 8 << 4;
	packet.bytes[47] = flags;
	return packet;
}

static bool lets_in(int program, const struct packet *packet)
{
	uint8_t out[256];
	union bpf_attr attributes = {.test = {.prog_fd = (uint32_t)program,
					      .data_in = (uintptr_t)packet->bytes,
					      .data_size_in = (uint32_t)packet->length,
					      .data_out = (uintptr_t)out,
					      .data_size_out = sizeof(out)}};

	if (bpf_call(BPF_PROG_TEST_RUN, &attributes) < 0)
		fail_msg("%s: %s", packet->what, strerror(errno));
	assert_true(attributes.test.retval == XDP_PASS || attributes.test.retval == XDP_DROP);
	return attributes.test.retval == XDP_PASS;
}

static void who_comes_in(void **state)
{
	struct cluster_address address = {.name = "web"};
	struct bpf_insn insn[DOOR_INSNS_MAX];
	struct packet packets[] = {
		tcp("acknowledges", ACK, 0),
		tcp("asks for something", ACK | PSH, 40),
		tcp("one byte", ACK, 1),
		tcp("connects", SYN, 0),
		tcp("connects, and asks", SYN, 20),
		tcp("ends", FIN | ACK, 0),
		tcp("acknowledges, filled up", ACK, 0),
		tcp("connects elsewhere", SYN, 0),
		tcp("asks with IP options", ACK, 40),
		{.what = "ARP", .length = 60},
	};
	const struct {
		bool old_only, answers_only;
	} expected[] = {{true, true}, {true, false}, {true, false}, {false, false}, {false, false},
			{true, true}, {true, true},  {true, false}, {true, false},  {true, true}};

	(void)state;
	packets[6].length += 6; /* Ethernet fills up short frames. */
	packets[7].bytes[33]++;
	packets[8].bytes[14] = 0x46;
	packets[9].bytes[12] = 0x08;
	packets[9].bytes[13] = 0x06;
	inet_pton(AF_INET, "10.77.0.101", &address.address.address);
	int old_only = bpf_load(BPF_PROG_TYPE_XDP, BPF_XDP, insn, door_without_new(&address, insn));
	if (old_only < 0 && (errno == EPERM || errno == ENOSYS))
		skip_because("needs to load BPF programs");
	int answers_only = bpf_load(BPF_PROG_TYPE_XDP, BPF_XDP, insn, door_without_requests(insn));
	assert_true(old_only >= 0 && answers_only >= 0);
	for (size_t i = 0; i < sizeof(packets) / sizeof(packets[0]); i++) {
		if (lets_in(old_only, &packets[i]) != expected[i].old_only)
			fail_msg("%s: found %d", packets[i].what, !expected[i].old_only);
		if (lets_in(answers_only, &packets[i]) != expected[i].answers_only)
			fail_msg("%s: found %d", packets[i].what, !expected[i].answers_only);
	}
	close(old_only);
	close(answers_only);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(who_comes_in)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
