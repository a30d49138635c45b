/* Neighbour advertisements: the bytes on the wire, and which of others speak against an address. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <arpa/inet.h>

#include "src/kernel/ndp.h"

static const uint8_t own[MAC_BYTES] = {0x52, 0x54, 0, 0x77, 0, 0x31};
static const uint8_t other[MAC_BYTES] = {0x52, 0x54, 0, 0x77, 0, 0x32};

static struct in6_addr ip(const char *text)
{
	struct in6_addr address;

	assert_int_equal(inet_pton(AF_INET6, text, &address), 1);
	return address;
}

static void an_advertisement_looks_as_rfc_4861_says(void **state)
{
	static const uint8_t expected[NDP_ADVERTISEMENT_BYTES] = {
		136,  0, 0,    0, /* type; code; checksum: the kernel's */
		0x20, 0, 0,    0, /* override; not solicited, no router */
		0x20, 1, 0x0d, 0xb8, 0, 0,    0, 0,   0, 0, 0, 0, 0, 0, 1, 0, /* target */
		2,    1, 0x52, 0x54, 0, 0x77, 0, 0x31}; /* its link-layer address */
	struct in6_addr address = ip("2001:db8::100");
	uint8_t bytes[NDP_ADVERTISEMENT_BYTES];
	(void)state;

	ndp_write(&address, own, bytes);
	assert_memory_equal(bytes, expected, sizeof(expected));
}

static void who_advertises_it_as_well_is_in_conflict(void **state)
{
	struct in6_addr address = ip("2001:db8::100"), another = ip("2001:db8::101");
	uint8_t bytes[NDP_ADVERTISEMENT_BYTES + 8] = {0};
	(void)state;

	ndp_write(&address, other, bytes);
	assert_true(ndp_conflicts(bytes, NDP_ADVERTISEMENT_BYTES, &address, own));
	assert_false(ndp_conflicts(bytes, NDP_ADVERTISEMENT_BYTES, &another, own));
	/* Without its MAC, and with half of one, it is another's all the same. */
	assert_true(ndp_conflicts(bytes, 24, &address, own));
	assert_true(ndp_conflicts(bytes, 31, &address, own));
	assert_false(ndp_conflicts(bytes, 23, &address, own));
	/* Our own, come back to us; also behind another option. */
	ndp_write(&address, own, bytes);
	assert_false(ndp_conflicts(bytes, NDP_ADVERTISEMENT_BYTES, &address, own));
	memcpy(bytes + 32, bytes + 24, 8);
	bytes[24] = 14;
	assert_false(ndp_conflicts(bytes, sizeof(bytes), &address, own));
	/* An option that has no length ends the list. */
	bytes[25] = 0;
	assert_true(ndp_conflicts(bytes, sizeof(bytes), &address, own));
	/* Other messages. */
	ndp_write(&address, other, bytes);
	bytes[0] = 135;
	assert_false(ndp_conflicts(bytes, NDP_ADVERTISEMENT_BYTES, &address, own));
	bytes[0] = 136;
	bytes[1] = 1;
	assert_false(ndp_conflicts(bytes, NDP_ADVERTISEMENT_BYTES, &address, own));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_advertisement_looks_as_rfc_4861_says),
		cmocka_unit_test(who_advertises_it_as_well_is_in_conflict),
	};

	return cmocka_run_group_tests_name("NDP", tests, NULL, NULL);
}
