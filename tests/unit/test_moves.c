/* A copy that `site move` has left behind keeps its name and its room, so a person must be told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define loop_now_ms test_now_ms
#include "services/operation/move/moves.c"
#include "src/clusterfile/current.h"

#define CLUSTER                                                                           \
	"cluster = demo\nvoters = data1\nfront-proxy = yes\n"                             \
	"[node data1]\nrole = data\naddress = 10.0.0.1/24\nkey = none\ndisk = /dev/vdb\n" \
	"[address nfs]\naddress = 10.0.0.2/24\nrole = data\nprefer = data1\n"             \
	"[site shop.example]\naddress = nfs\n"
#define ARRIVING   "suspended = yes\nmoving = in\n"
#define FROM_FIRST "moved-from = 11111111111111111111111111111111 192.0.2.1\n"
#define FROM_OTHER "moved-from = 22222222222222222222222222222222 192.0.2.1\n"
#define DAY_MS	   (UINT64_C(24) * 3600 * 1000)

static uint64_t now_ms = 5 * DAY_MS;

uint64_t test_now_ms(void)
{
	return now_ms;
}

static const char *alarm_after(uint64_t ms, const char *text)
{
	struct arena arena = {};
	const struct cluster *cluster = current_parse(&arena, "cluster.conf", text);

	assert_non_null(cluster);
	now_ms += ms;
	raise_alarms(cluster);
	arena_free(&arena);
	return alarms_summary();
}

static void a_copy_is_an_alarm_from_its_second_day_until_it_starts(void **)
{
	assert_string_equal(alarm_after(0, CLUSTER ARRIVING FROM_FIRST), "");
	assert_string_equal(alarm_after(DAY_MS, CLUSTER ARRIVING FROM_FIRST), "");
	assert_non_null(strstr(alarm_after(1, CLUSTER ARRIVING FROM_FIRST),
			       "shop.example has been arriving for a day"));
	assert_string_equal(alarm_after(DAY_MS, CLUSTER FROM_FIRST), "");
	assert_null(moves);
}

static void each_move_of_a_site_has_its_own_day(void **)
{
	assert_string_equal(alarm_after(0, CLUSTER ARRIVING FROM_FIRST), "");
	assert_string_equal(alarm_after(2 * DAY_MS, CLUSTER ARRIVING FROM_OTHER), "");
	assert_string_not_equal(alarm_after(2 * DAY_MS, CLUSTER ARRIVING FROM_OTHER), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_copy_is_an_alarm_from_its_second_day_until_it_starts),
		cmocka_unit_test(each_move_of_a_site_has_its_own_day),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
