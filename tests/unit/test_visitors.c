/* Who waits at the web address: what is read of his request, the probe that is sent in the name of
 * his connection, and how the web nodes tell each other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <arpa/inet.h>

#include "services/node/address/visitor.h"

/* A request of 5 bytes from 192.0.2.7:40000 to 10.77.0.100:80, with timestamps. */
static const uint8_t request4[] = {
	0x45, 0,    0, 57, 0, 1, 0x40, 0, 64, 6, 0,  0, 192,  0,    2,	  7,	10, 77, 0, 100,
	0x9c, 0x40, 0, 80, 0, 0, 0x10, 0, 0,  0, 32, 0, 0x80, 0x18, 0xff, 0xff, 0,  0,	0, 0,
	1,    1,    8, 10, 0, 0, 0,    9, 0,  0, 0,  8, 'G',  'E',  'T',  ' ',	'/'};

/* The same over IPv6, from 2001:db8::7 to 2001:db8::64, without timestamps. */
static const uint8_t request6[] = {
	0x60, 0,    0,	  0,	0,    25,   6,	  64,	0x20, 1,    0x0d, 0xb8, 0,    0,  0, 0, 0,
	0,    0,    0,	  0,	0,    0,    7,	  0x20, 1,    0x0d, 0xb8, 0,	0,    0,  0, 0, 0,
	0,    0,    0,	  0,	0,    0x64, 0x9c, 0x40, 0,    80,   0,	  0,	0x10, 0,  0, 0, 32,
	0,    0x50, 0x18, 0xff, 0xff, 0,    0,	  0,	0,    'G',  'E',  'T',	' ',  '/'};

static struct visitor read4(void)
{
	struct visitor visitor;

	assert_true(visitor_read_packet(request4, sizeof(request4), &visitor));
	return visitor;
}

static void a_request_tells_who_asks_and_how_far_he_has_got(void **state)
{
	struct visitor visitor = read4();
	char text[INET6_ADDRSTRLEN];
	(void)state;

	assert_string_equal(inet_ntop(AF_INET6, &visitor.client, text, sizeof(text)),
			    "::ffff:192.0.2.7");
	assert_string_equal(inet_ntop(AF_INET6, &visitor.server, text, sizeof(text)),
			    "::ffff:10.77.0.100");
	assert_int_equal(visitor.client_port, 40000);
	assert_int_equal(visitor.server_port, 80);
	assert_int_equal(visitor.sequence, 0x1005);
	assert_int_equal(visitor.expected, 0x2000);
	assert_int_equal(visitor.clock, 9);
	assert_int_equal(visitor.echo, 8);
	/* Of a long one, only the headers were kept. */
	assert_true(visitor_read_packet(request4, 52, &visitor));
	assert_int_equal(visitor.sequence, 0x1005);
	assert_true(visitor_read_packet(request6, sizeof(request6), &visitor));
	assert_string_equal(inet_ntop(AF_INET6, &visitor.client, text, sizeof(text)),
			    "2001:db8::7");
	assert_int_equal(visitor.sequence, 0x1005);
	assert_int_equal(visitor.clock, 0);
}

static void what_is_no_request_is_passed_over(void **state)
{
	static const struct {
		int line;
		size_t at;
		uint8_t value;
	} rows[] = {
		{__LINE__, 0, 0x55},  /* neither IPv4 nor IPv6 */
		{__LINE__, 0, 0x44},  /* a header shorter than any */
		{__LINE__, 3, 52},    /* no content */
		{__LINE__, 6, 0x20},  /* a fragment */
		{__LINE__, 9, 17},    /* UDP */
		{__LINE__, 32, 0x40}, /* a TCP header shorter than any */
		{__LINE__, 33, 0x08}, /* acknowledges nothing */
	};
	uint8_t packet[sizeof(request4)];
	struct visitor visitor;
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		memcpy(packet, request4, sizeof(packet));
		packet[rows[i].at] = rows[i].value;
		if (visitor_read_packet(packet, sizeof(packet), &visitor))
			fail_msg("row of line %d was read", rows[i].line);
	}
	for (size_t bytes = 0; bytes < 52; bytes++)
		assert_false(visitor_read_packet(request4, bytes, &visitor));
}

static uint32_t add(const uint8_t *bytes, size_t count)
{
	uint32_t sum = 0;

	for (size_t i = 0; i < count; i += 2)
		sum += (uint32_t)(bytes[i] << 8 | bytes[i + 1]);
	return sum;
}

/* Whoever receives it computes the sum over all, the checksum included, and must get all ones. */
static void assert_sum(const uint8_t *addresses, size_t address_bytes, const uint8_t *tcp,
		       size_t bytes)
{
	uint32_t sum =
		add(addresses, 2 * address_bytes) + IPPROTO_TCP + (uint32_t)bytes + add(tcp, bytes);

	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	assert_int_equal(sum, 0xffff);
}

static void the_probe_is_one_that_a_living_server_could_have_sent(void **state)
{
	static const uint8_t numbers[] = {0, 80, 0x9c, 0x40, 0, 0, 0x1f, 0xff, 0, 0, 0x10, 5};
	static const uint8_t stamps[] = {1, 1, 8, 10, 0x10, 0, 0, 8, 0, 0, 0, 9};
	uint8_t packet[VISITOR_PROBE_BYTES];
	struct visitor visitor = read4();
	(void)state;

	assert_int_equal(visitor_write_probe(&visitor, packet), 52);
	assert_memory_equal(packet + 12, request4 + 16, 4);
	assert_memory_equal(packet + 16, request4 + 12, 4);
	assert_memory_equal(packet + 20, numbers, sizeof(numbers));
	assert_int_equal(packet[33], 0x10);
	assert_memory_equal(packet + 40, stamps, sizeof(stamps));
	assert_sum(packet + 12, 4, packet + 20, 32);

	assert_true(visitor_read_packet(request6, sizeof(request6), &visitor));
	assert_int_equal(visitor_write_probe(&visitor, packet), 60);
	assert_memory_equal(packet + 8, request6 + 24, 16);
	assert_memory_equal(packet + 40, numbers, sizeof(numbers));
	assert_sum(packet + 8, 16, packet + 40, 20);
}

static void a_list_arrives_as_it_was_sent(void **state)
{
	struct visitor_message sent = {.type = VISITOR_LIST, .number = 0x123456789abcdef0}, back;
	uint8_t bytes[VISITOR_MESSAGE_BYTES + 1] = {0};
	(void)state;

	for (sent.count = 0; sent.count < VISITOR_LIST_MAX; sent.count++) {
		sent.visitor[sent.count] = read4();
		sent.visitor[sent.count].client_port = (uint16_t)sent.count;
	}
	const size_t length = visitor_write_message(&sent, bytes);
	assert_int_equal(length, VISITOR_MESSAGE_BYTES);
	assert_true(visitor_read_message(bytes, length, &back));
	assert_int_equal(back.type, VISITOR_LIST);
	assert_true(back.number == sent.number);
	assert_int_equal(back.count, sent.count);
	assert_memory_equal(back.visitor, sent.visitor, sizeof(sent.visitor));
	assert_false(visitor_read_message(bytes, length - 1, &back));
	assert_false(visitor_read_message(bytes, length + 1, &back));
	bytes[4]++;
	assert_false(visitor_read_message(bytes, length, &back));
	bytes[4]--;
	bytes[2] = 2; /* of a later release */
	assert_false(visitor_read_message(bytes, length, &back));
}

/* Thousands, and somebody who floods the table, cost the others little. */
static void the_table_keeps_who_was_seen_last(void **state)
{
	static struct visitors visitors;
	struct visitor visitor = read4();
	size_t kept = 0;
	(void)state;

	for (uint32_t i = 0; i < 8000; i++) {
		visitor.client.s6_addr[14] = (uint8_t)(i >> 8);
		visitor.client.s6_addr[15] = (uint8_t)i;
		visitors_slot_of(&visitors, &visitor)->seen_ms = 1 + i;
		assert_int_equal(visitors_slot_of(&visitors, &visitor)->seen_ms, 1 + i);
	}
	for (size_t i = 0; i < VISITORS_MAX; i++)
		kept += visitors.slot[i].seen_ms != 0;
	assert_in_range(kept, 7800, 8000);
	/* All ports of one address. */
	for (uint32_t port = 1; port < 65536; port++) {
		visitor.client_port = (uint16_t)port;
		visitors_slot_of(&visitors, &visitor)->seen_ms = 10000 + port;
	}
	assert_int_equal(visitors_slot_of(&visitors, &visitor)->seen_ms, 10000 + 65535);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_tells_who_asks_and_how_far_he_has_got),
		cmocka_unit_test(what_is_no_request_is_passed_over),
		cmocka_unit_test(the_probe_is_one_that_a_living_server_could_have_sent),
		cmocka_unit_test(a_list_arrives_as_it_was_sent),
		cmocka_unit_test(the_table_keeps_who_was_seen_last),
	};

	return cmocka_run_group_tests_name("visitors", tests, NULL, NULL);
}
