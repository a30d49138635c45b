/*
 * Who stands in rpcbind's place says yes to what the kernel's nfsd asks, and nothing to anybody who
 * does not speak like it. Guards against a server that is not there for three seconds, because a
 * question of the kernel that nobody reads was refused.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/nfs/nfsd/rpcbind.h"

/* SET of version 4: mark, id, call, RPC 2, rpcbind, 4, SET, then AUTH_NONE twice. */
static const uint8_t call[] = {0x80, 0, 0, 40,	 1,    2, 3, 4, 0, 0, 0, 0, 0, 0, 0,
			       2,    0, 1, 0x86, 0xa0, 0, 0, 0, 4, 0, 0, 0, 1, 0, 0,
			       0,    0, 0, 0,	 0,    0, 0, 0, 0, 0, 0, 0, 0, 0};

static void a_question_is_answered_by_yes(void **state)
{
	static const uint8_t expected[RPCBIND_REPLY_BYTES] = {0x80, 0, 0, 28, 1, 2,	  3,
							      4,    0, 0, 0,  1, [31] = 1};
	uint8_t reply[RPCBIND_REPLY_BYTES];

	(void)state;
	assert_true(rpcbind_reply(call, sizeof(call), reply));
	assert_memory_equal(reply, expected, sizeof(reply));
}

static void nothing_else_is_answered(void **state)
{
	uint8_t reply[RPCBIND_REPLY_BYTES], other[sizeof(call)];

	(void)state;
	for (size_t bytes = 0; bytes < sizeof(call); bytes++)
		assert_false(rpcbind_reply(call, bytes, reply));
	for (int at = 0; at < 16; at++) {
		memcpy(other, call, sizeof(call));
		other[at] ^= 0x40;
		/* The id may be any. */
		assert_int_equal(rpcbind_reply(other, sizeof(other), reply), at >= 4 && at < 8);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_question_is_answered_by_yes),
		cmocka_unit_test(nothing_else_is_answered),
	};

	return cmocka_run_group_tests_name("rpcbind's place", tests, NULL, NULL);
}
