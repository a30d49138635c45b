/* What the operator is told about the data nodes' faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "services/operation/quarantine/quarantine.c" /* NOLINT(bugprone-suspicious-include) */

#define NOW 1800000000

static struct cluster_share sites[2] = {{.name = "shop"}, {.name = "blog"}};
static const struct cluster cluster = {.share_count = 2, .share = sites};
static struct quarantine q;

static int forget(void **state)
{
	(void)state;
	q = (struct quarantine){.context.cluster = &cluster, .now = NOW};
	sites[0].suspended = sites[1].suspended = SITE_SERVED;
	return 0;
}

static void add(enum fault_kind kind, const char *site)
{
	faults_add(&q.faults.page[0],
		   faults_next(&q.faults, kind, site ? exports_share_id(site) : 0, NOW));
}

static const char *alarm_text(void)
{
	raise_alarms(&q);
	return alarms_summary();
}

static void the_alarm_names_the_site_until_it_is_resumed(void **state)
{
	(void)state;
	sites[1].suspended = SITE_SUSPENDED; /* by an operator */
	add(FAULT_CRASH, "shop");
	assert_string_equal(alarm_text(), "");
	add(FAULT_CRASH, "shop");
	assert_non_null(strstr(alarm_text(), "`supervisor resume shop`. It is not suspended yet"));

	sites[0].suspended = SITE_SUSPENDED;
	add(FAULT_SUSPENDED, "shop");
	q.now += INT64_C(30) * FAULTS_KEPT_S;
	assert_non_null(strstr(alarm_text(), "quarantine: shop: offline"));
	assert_null(strstr(alarm_text(), "not suspended yet"));

	sites[0].suspended = SITE_SERVED;
	assert_string_equal(alarm_text(), "");
}

static void repeated_faults_without_a_site_are_an_alarm_for_an_hour(void **state)
{
	(void)state;
	add(FAULT_HANG, NULL);
	assert_string_equal(alarm_text(), "");
	add(FAULT_CRASH, NULL);
	assert_non_null(
		strstr(alarm_text(), "crashes: the data nodes have crashed or hung 2 times"));
	assert_false(is_quarantined(&q, &sites[0]) || is_quarantined(&q, &sites[1]));
	q.now += FAULTS_RECENT_S;
	assert_string_equal(alarm_text(), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_alarm_names_the_site_until_it_is_resumed, forget),
		cmocka_unit_test_setup(repeated_faults_without_a_site_are_an_alarm_for_an_hour,
				       forget),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
