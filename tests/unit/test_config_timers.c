/* The times that follow from the one knob: equal to what the machines were proven with, and every
 * inequality seen to fail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "src/cluster/membership.h"
#include "src/config/timers.h"

static struct cluster cluster;
static struct timers_rule rule[TIMERS_RULES_MAX];

static struct timers derive(uint32_t lease_ms, uint32_t watchdog_ms)
{
	struct timers timers;

	cluster.timers.lease = lease_ms;
	cluster.timers.drbd_timeout = timers_drbd_timeout(lease_ms);
	timers_derive(&timers, &cluster, watchdog_ms);
	return timers;
}

/* The rules that do not hold, as bits. */
static unsigned broken(const struct timers *timers)
{
	unsigned bits = 0;
	size_t count = timers_rules(timers, rule);

	assert_true(count <= TIMERS_RULES_MAX);
	for (size_t i = 0; i < count; i++)
		bits |= rule[i].holds ? 0 : 1u << i;
	return bits;
}

static void a_lease_of_a_second(void **state)
{
	(void)state;
	struct timers timers = derive(1000, 30000);

	assert_int_equal(timers.grant, 1000);
	assert_int_equal(timers.hold, 800);
	assert_int_equal(timers.renew, 250);
	assert_int_equal(timers.drbd_timeout, 1000);
	assert_int_equal(timers.drbd_ping_int, 1000);
	assert_int_equal(timers.drbd_ping_timeout, 500);
	assert_int_equal(timers.drbd_lost, 1500);
	assert_int_equal(timers.fence_silence, timers.gossip_dead); /* at once */
	assert_int_equal(timers.watchdog_feed, 10000);
	assert_int_equal(timers.wait, 0);
	cluster.strict_reads = true;
	timers = derive(1000, 30000);
	assert_int_equal(timers.wait, 43785); /* (1.5 + 0.2 + 10 + 30) s and 5 % */
	timers = derive(1000, 0);
	assert_int_equal(timers.wait, 0);
	cluster.strict_reads = false;
}

/* What a longer lease forgives, neither the gossip's word nor DRBD takes for a death. */
static void a_lease_of_five_seconds(void **state)
{
	(void)state;
	const struct timers timers = derive(5000, 0);

	assert_int_equal(timers.fence_silence, 4000);
	assert_int_equal(timers.drbd_timeout, 5000);
	assert_int_equal(timers.drbd_ping_int, 5000);
	assert_int_equal(timers.drbd_ping_timeout, 2500);
	assert_int_equal(timers.drbd_connect_int, 5000);
}

static void gossip_has_its_own(void **state)
{
	(void)state;
	const struct membership_timers *gossip = &membership_timers_default;
	struct timers timers = derive(1000, 0);

	assert_int_equal(timers.gossip_tick, gossip->tick_ms);
	assert_int_equal(timers.gossip_dead, gossip->suspect_ms + gossip->suspicion_min_ms);
}

static void all_hold_for_every_lease(void **state)
{
	(void)state;
	for (uint32_t ms = TIMERS_LEASE_MIN_MS; ms <= TIMERS_LEASE_MAX_MS; ms += 100) {
		struct timers timers = derive(ms, 5000);
		if (broken(&timers))
			fail_msg("lease = %ums: rules %#x", ms, broken(&timers));
	}
}

static void each_is_seen_to_fail(void **state)
{
	(void)state;
	struct timers good = derive(1000, 30000), bad;

	assert_int_equal(broken(&good), 0);
	bad = good;
	bad.hold = bad.fence_silence = 904; /* 5 % more: 950 */
	assert_int_equal(broken(&bad), 1);
	bad.hold = 903;
	assert_int_equal(broken(&bad), 0);
	bad = good;
	bad.renew = 267;
	assert_int_equal(broken(&bad), 2);
	bad = good;
	bad.courtesy = 800;
	assert_int_equal(broken(&bad), 4);
	bad = good;
	bad.fence_silence = 799;
	assert_int_equal(broken(&bad), 8);
	bad = good;
	bad.drbd_lost = 800;
	assert_int_equal(broken(&bad), 16);
	bad = good;
	bad.drbd_lost = 2001;
	assert_int_equal(broken(&bad), 32);
	bad = good;
	bad.drbd_ping_int = 900;
	assert_int_equal(broken(&bad), 64);
	bad = good;
	bad.drbd_ko_count = 3;
	assert_int_equal(broken(&bad), 128);
	bad = good;
	bad.watchdog_feed = 15000;
	assert_int_equal(broken(&bad), 256);
}

static void what_is_not_there_is_not_shown(void **state)
{
	(void)state;
	struct timers_value value[TIMERS_VALUES_MAX];
	struct timers with = derive(1000, 30000), without = derive(1000, 0);

	assert_int_equal(timers_rules(&with, rule), 9);
	assert_int_equal(timers_rules(&without, rule), 8);
	assert_int_equal(timers_values(&with, value), 26);
	assert_int_equal(timers_values(&without, value), 24);
	/* What QEMU's migration takes, if nobody has told it otherwise. */
	assert_true(with.pause >= 300);
	assert_string_equal(value[1].name, "grant");
	assert_int_equal(value[1].ms, 1000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lease_of_a_second),
		cmocka_unit_test(a_lease_of_five_seconds),
		cmocka_unit_test(gossip_has_its_own),
		cmocka_unit_test(all_hold_for_every_lease),
		cmocka_unit_test(each_is_seen_to_fail),
		cmocka_unit_test(what_is_not_there_is_not_shown),
	};
	return cmocka_run_group_tests_name("timers", tests, NULL, NULL);
}
