/* What takes minutes or days on a cluster: the times of messages, backups and the alarm `errors`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/operation/backup/record.h"
#include "services/operation/monitor/digest.h"
#include "services/operation/monitor/history.h"
#include "services/operation/notify/ledger.h"
#include "services/web/access-log/traffic.h"
#include "src/syntax/moment.h"
#include "src/worker/alarms.h"

#define HOUR	 ((time_t)3600)
#define MIDNIGHT ((time_t)1798070400) /* 2026-12-24 */

static struct control_member member[2];
static struct report report[2];
static struct ledger ledger;

static void set_data2(enum member_state state, bool ready, const char *of_data1)
{
	member[1].view.said = (struct member_said){.state = (uint8_t)state, .ready = ready};
	report[0].text = of_data1;
}

static int setup(void **state)
{
	(void)state;
	member[0].view =
		(struct member_view){"data1", "data", .said = {.state = MEMBER_ALIVE, .ready = 1}};
	member[1].view = (struct member_view){"data2", "data", .said = member[0].view.said};
	report[0] = report[1] = (struct report){.text = "", .current = true};
	memset(&ledger, 0, sizeof(ledger));
	return 0;
}

/* What one recipient hears in that time. */
static const char *heard(int seconds)
{
	static struct cluster_share site[] = {{.name = "a.example"}, {.name = "shop.a.example"}};
	static const struct cluster cluster = {.share = site, .share_count = 2};
	static char text[512];
	const struct view view = {.member = member, .members = 2};

	for (*text = '\0'; seconds > 0; seconds--) {
		ledger_advance(&ledger, ledger.now_ms + 1000);
		problems_find(&(struct problem_search){&cluster, &view, report, ledger_note,
						       ledger_is_open, &ledger});
		for (size_t i = 0; i < ledger.count; i++)
			if (ledger_news(&ledger, i, 0))
				text_format(text + strlen(text), sizeof(text) - strlen(text),
					    "%c%s", " +-"[ledger_news(&ledger, i, 0)],
					    ledger.entry[i].problem.title);
		ledger_delivered(&ledger, 0);
	}
	return text;
}

static void a_crash_is_told_even_if_the_node_boots_at_once_and_ends_with_the_resync(void **state)
{
	(void)state;
	set_data2(MEMBER_DEAD, false, "replication partial\n");
	assert_string_equal(heard(3), "");
	set_data2(MEMBER_ALIVE, false, "replication partial\n");
	assert_string_equal(heard(20), "+data2 is out of service");
	set_data2(MEMBER_ALIVE, true, "replication partial\n");
	assert_string_equal(heard(3600), "");
	set_data2(MEMBER_ALIVE, true, "replication whole\n");
	assert_string_equal(heard(3600), "-data2 is out of service");
}

static void a_planned_reboot_wakes_nobody_unless_the_node_stays_off(void **state)
{
	(void)state;
	set_data2(MEMBER_LEFT, false, "replication partial\n");
	assert_string_equal(heard(300), "");
	set_data2(MEMBER_ALIVE, true, "replication whole\n");
	assert_string_equal(heard(300), "");
	set_data2(MEMBER_LEFT, false, "replication partial\n");
	assert_string_equal(heard(700), "+data2 is out of service");
}

static void a_site_that_flaps_sends_one_message_and_hides_no_other_site(void **state)
{
	(void)state;
	for (int i = 0; i < 10; i++) {
		report[0].text = report[1].text = "alarm quota quota: shop.a.example is full\n";
		assert_string_equal(heard(90), i ? "" : "+alarm quota of shop.a.example");
		report[0].text = report[1].text = "";
		assert_string_equal(heard(300), "");
	}
	report[0].text = "alarm quota quota: shop.a.example is full; a.example is full\n";
	assert_string_equal(heard(90), "+alarm quota of a.example");
}

static void a_summary_has_each_kind_and_counts_the_rest(void **state)
{
	(void)state;
	for (int i = 0; i < 300; i++)
		alarm_add("certificate", "a", "a name of site %d does not lead here", i);
	alarm_add("certificate/expiry", "b", "b ends in two days");
	alarm_add("mail", NULL, "the relay says \"no\n\tALARM=\"");
	alarms_raise(false);
	assert_in_range(strlen(alarms_summary()), 1, ALARM_BYTES - 1);
	assert_non_null(strstr(alarms_summary(),
			       " more; b ends in two days; mail: the relay says \"no??ALARM=\""));
	assert_false(alarms_raise(false));
	assert_string_equal(alarms_summary(), "");
}

#define SITES 300

/* The titles of all messages while a new site gets both alarms every `step_s`. */
static const char *told_of_sites(int step_s, int seconds, int *messages)
{
	static struct cluster_share site[SITES];
	static const struct cluster cluster = {.share = site, .share_count = SITES};
	static char items[SITES * 128], text[8192];
	const struct view view = {.member = member, .members = 2};
	size_t used = 0;

	for (int i = 0; i < SITES; i++)
		snprintf(site[i].name, NAME_BYTES, "s%03d", i);
	report[0].text = items;
	*text = '\0';
	for (int second = 0, count = 0; second < seconds; second += step_s, count++) {
		struct digest digest = {0};
		if (count < SITES)
			used += (size_t)snprintf(
				items + used, sizeof(items) - used,
				"item cron s%03d fails\nitem backup/proof s%03d names s000\n",
				count, count);
		ledger_advance(&ledger, ledger.now_ms + (uint64_t)step_s * 1000);
		problems_find(&(struct problem_search){&cluster, &view, report, ledger_note,
						       ledger_is_open, &ledger});
		for (size_t i = 0; i < ledger.count; i++)
			if (ledger_news(&ledger, i, 0))
				digest_add(&digest, &ledger.entry[i].problem);
		digest_end(&digest);
		for (size_t i = 0; i < digest.lines; i++)
			text_format(text + strlen(text), sizeof(text) - strlen(text), "%s;",
				    digest.line[i].title);
		*messages += digest.lines > 0;
		ledger_delivered(&ledger, 0);
		arena_free(&digest.arena);
	}
	return text;
}

static void a_wave_through_300_sites_is_two_messages(void **state)
{
	int messages = 0;

	(void)state;
	assert_string_equal(told_of_sites(1, 400, &messages),
			    "alarm backup/proof of 241 sites;alarm cron of 241 sites;"
			    "alarm backup/proof of 59 sites;alarm cron of 59 sites;");
	assert_int_equal(messages, 2);
}

static void sites_that_fail_one_by_one_are_a_message_each_half_hour(void **state)
{
	int messages = 0;

	(void)state;
	told_of_sites(120, 11 * HOUR, &messages);
	assert_in_range(messages, 20, 3 + 2 * 11);
	assert_int_equal(ledger.count, 2 * SITES);
	for (size_t i = 0; i < ledger.count; i++)
		assert_true(ledger.entry[i].told);
}

static void a_flood_of_events_displaces_none_of_another_node_or_kind(void **state)
{
	struct arena arena = {0};
	struct words lines = {0};

	(void)state;
	history_add_lines(&arena, &lines, NULL,
			  "2020-01-01T00:00:00.000Z php1 command x\n2020-01-01T00:00:00.000Z php10 "
			  "alarm x\nshort\n\n");
	history_add_lines(&arena, &lines, "php1",
			  "event 2020-01-01T00:00:00.000Z command x\nevent "
			  "2020-01-01T00:00:00.000Z data1 node forged\nevent <b>\n");
	for (int i = 0; i < 1000; i++)
		history_add_lines(
			&arena, &lines, "php1",
			arena_printf(&arena, "event 2026-01-01T00:00:00.%03dZ alarm x\n", i));
	history_settle(&lines);
	assert_int_equal(lines.count, 2 + HISTORY_KEPT);
	assert_string_equal(lines.word[2], "2026-01-01T00:00:00.500Z php1 alarm x");
	arena_free(&arena);
}

static void the_events_of_many_former_nodes_do_not_outgrow_the_file(void **state)
{
	struct arena arena = {0};
	struct words lines = {0};
	char line[512];

	(void)state;
	for (int i = 0; i < HISTORY_BYTES / 400; i++) {
		snprintf(line, sizeof(line), "2020-01-01T00:00:00.000Z n%06d alarm %0390d\n", i, 0);
		history_add_lines(&arena, &lines, NULL, line);
	}
	history_add_lines(&arena, &lines, "data1", "event 2026-01-01T00:00:00.000Z alarm x\n");
	history_settle(&lines);
	assert_int_equal(lines.count, HISTORY_BYTES / strlen(line) + 1);
	assert_non_null(strstr(lines.word[lines.count - 1], "data1"));
	arena_free(&arena);
}

static bool fails_after(struct traffic *traffic, const char *request, time_t now)
{
	char line[64];

	assert_int_equal(traffic_take(traffic, line,
				      (size_t)snprintf(line, sizeof(line), "x\t# %s\n", request),
				      now),
			 2);
	return traffic_only_errors(traffic, now);
}

static void a_site_gives_only_errors_until_one_page_works(void **state)
{
	struct traffic traffic = {0};

	(void)state;
	for (int second = 0; second <= 300; second++)
		assert_int_equal(fails_after(&traffic, "500 1 /index.php", MIDNIGHT + second),
				 second == 300);
	assert_true(fails_after(&traffic, "200 1 /a.png", MIDNIGHT + 301));
	assert_true(fails_after(&traffic, "404 1 /scan.php", MIDNIGHT + 301));
	assert_false(traffic_only_errors(&traffic, MIDNIGHT + HOUR));
	assert_false(fails_after(&traffic, "200 1 /index.php", MIDNIGHT + 302));
}

static void a_backup_is_due_once_a_night_and_a_huge_site_goes_last(void **state)
{
	const struct record small = {.good = MIDNIGHT + HOUR, .took_s = 5};
	struct record huge = {.known = MIDNIGHT, .failed = MIDNIGHT, .failures = 1};

	(void)state;
	assert_false(record_is_due(&small, MIDNIGHT + 25 * HOUR - 1, 1));
	assert_true(record_is_due(&small, MIDNIGHT + 25 * HOUR, 1));
	assert_true(record_is_due(&small, MIDNIGHT - 100 * HOUR, 1));
	assert_true(record_limit_s(&small) < record_limit_s(&huge));
	huge.failures = 1000;
	assert_int_equal(record_limit_s(&huge), 6 * HOUR);
	assert_false(record_is_due(&huge, MIDNIGHT + HOUR, 1));
	assert_true(record_is_due(&huge, MIDNIGHT + 5 * HOUR, 1));
	assert_false(record_is_overdue(&huge, MIDNIGHT + 36 * HOUR - 1));
	assert_true(record_is_overdue(&huge, MIDNIGHT + 36 * HOUR));
}

static void times_are_read_as_people_and_restic_write_them(void **state)
{
	static const char *const good[] = {"2026-12-24",
					   "2026-12-24 00:00",
					   "2026-12-24 00:00:00 UTC",
					   "2026-12-24T01:30:00.123456789+01:30",
					   "2026-12-23T19:00-05:00",
					   "2h",
					   "120m"};
	static const char *const bad[] = {"",
					  "2",
					  "h",
					  "2026-02-30",
					  "2026-00-10",
					  "2026-12-00",
					  "24.12.2026",
					  "2026-12-24 24:00",
					  "2026-12-24 10",
					  "2026-12-24 10:00 CET"};
	struct moment moment;

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
		assert_true(moment_parse(good[i], MIDNIGHT + 2 * HOUR, &moment));
		assert_int_equal(moment.first, MIDNIGHT);
		assert_int_equal(moment.last == MIDNIGHT + 24 * HOUR - 1, i == 0);
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		assert_false(moment_parse(bad[i], MIDNIGHT, &moment));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(
			a_crash_is_told_even_if_the_node_boots_at_once_and_ends_with_the_resync,
			setup),
		cmocka_unit_test_setup(a_planned_reboot_wakes_nobody_unless_the_node_stays_off,
				       setup),
		cmocka_unit_test_setup(a_site_that_flaps_sends_one_message_and_hides_no_other_site,
				       setup),
		cmocka_unit_test_setup(a_wave_through_300_sites_is_two_messages, setup),
		cmocka_unit_test_setup(sites_that_fail_one_by_one_are_a_message_each_half_hour,
				       setup),
		cmocka_unit_test(a_summary_has_each_kind_and_counts_the_rest),
		cmocka_unit_test(a_flood_of_events_displaces_none_of_another_node_or_kind),
		cmocka_unit_test(the_events_of_many_former_nodes_do_not_outgrow_the_file),
		cmocka_unit_test(a_site_gives_only_errors_until_one_page_works),
		cmocka_unit_test(a_backup_is_due_once_a_night_and_a_huge_site_goes_last),
		cmocka_unit_test(times_are_read_as_people_and_restic_write_them),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
