/* What the kernel tells of a share's requests, to see whether any goes out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/nfs/share/stuck.h"

/* As Linux 6.1 writes it, without most of the counters. */
#define CACHE "device /dev/vdb mounted on /var/cache/fscache with fstype ext4\n"
#define SHARE(name, transport)                                                                  \
	"device 10.77.0.101:/" name " mounted on /srv/" name " with fstype nfs4 statvers=1.1\n" \
	"\topts:\trw,vers=4.2,rsize=1048576\n\tage:\t102\n"                                     \
	"\tRPC iostats version: 1.1  p/v: 100003/4 (nfs)\n" transport                           \
	"\tper-op statistics\n\t        NULL: 1 1 0 44 24 0 0 0 0\n\n"

static const char text[] =
	CACHE SHARE("a.example", "\txprt:\ttcp 876 1 3 0 12 1234 1230 1 9 0 8 7 6\n")
		SHARE("a.example.org", "")
			SHARE("b.example", "\txprt:\ttcp 877 1 1 0 0 99 99 0 1 0 2 0 0\n");

static void test_requests_of_a_mount(void **state)
{
	uint64_t sent = 0;
	(void)state;

	assert_true(stuck_read(text, "/srv/a.example", &sent));
	assert_int_equal(sent, 1234);
	assert_true(stuck_read(text, "/srv/b.example", &sent));
	assert_int_equal(sent, 99);
}

static void test_nothing_is_said_of_it(void **state)
{
	uint64_t sent = 0;
	(void)state;

	assert_false(stuck_read(text, "/srv/a", &sent));
	assert_false(stuck_read(text, "/srv/a.example.org", &sent));
	assert_false(stuck_read("", "/srv/a.example", &sent));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_requests_of_a_mount),
		cmocka_unit_test(test_nothing_is_said_of_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
