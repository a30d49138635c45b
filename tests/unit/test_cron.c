/* When a site's scheduled task is due, and what is no line of a crontab. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "src/base/arena.h"
#include "services/php/tasks/crontab.h"

static struct arena arena;
static struct config_report report;
static const struct place place = {&report, "c", 7, "cron"};

static int forget(void **state)
{
	(void)state;
	arena_free(&arena);
	report = (struct config_report){0};
	return 0;
}

static void each_field_says_when(void **state)
{
	/* 2026-12-21 was a Monday. */
	static const struct {
		const char *when, *due, *not_due;
	} cases[] = {
		{"* * * * *", "2026-12-21 03:17", NULL},
		{"17 3 * * *", "2026-12-21 03:17", "2026-12-21 04:17"},
		{"05 03 * * *", "2026-12-21 03:05", "2026-12-21 03:06"},
		{"*/15 * * * *", "2026-12-21 03:45", "2026-12-21 03:46"},
		{"5/20 * * * *", "2026-12-21 03:45", "2026-12-21 03:40"},
		{"10-20/5,59 * * * *", "2026-12-21 03:15", "2026-12-21 03:25"},
		{"10-20/5,59 * * * *", "2026-12-21 03:59", "2026-12-21 03:05"},
		{"0 0 * * mon-Fri", "2026-12-25 00:00", "2026-12-26 00:00"},
		{"0 0 * * 7", "2026-12-20 00:00", "2026-12-21 00:00"},
		{"0 0 * * 0", "2026-12-20 00:00", "2026-12-21 00:00"},
		{"*/60 * * * *", "2026-12-21 03:00", "2026-12-21 03:59"},
		{"0 */24 * * *", "2026-12-21 00:00", "2026-12-21 23:00"},
		{"0 0 * * sat-sun", "2026-12-20 00:00", "2026-12-21 00:00"},
		{"0 0 * * 6-0", "2026-12-26 00:00", "2026-12-25 00:00"},
		{"0 0 * * Friday-Monday", "2026-12-21 00:00", "2026-12-22 00:00"},
		{"0 0 * * sun-sun", "2026-12-20 00:00", "2026-12-21 00:00"},
		{"0 0 * nov-feb *", "2027-02-20 00:00", "2027-03-20 00:00"},
		{"0 0 * dec *", "2026-12-20 00:00", "2026-11-20 00:00"},
		/* Both days are given: one of them is enough, as in every cron. */
		{"0 0 1 * mon", "2026-12-21 00:00", "2026-12-22 00:00"},
		{"0 0 1 * mon", "2026-12-01 00:00", "2026-12-02 00:00"},
		{"0 0 */2 * mon", "2026-12-21 00:00", "2026-12-23 00:00"},
		{"@hourly", "2026-12-21 03:00", "2026-12-21 03:01"},
		{"@daily", "2026-12-21 00:00", "2026-12-21 01:00"},
		{"@weekly", "2026-12-20 00:00", "2026-12-21 00:00"},
		{"@monthly", "2026-12-01 00:00", "2026-12-02 00:00"},
		{"@yearly", "2027-01-01 00:00", "2027-02-01 00:00"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char text[80];
		struct cron cron;
		snprintf(text, sizeof(text), "%s php x.php", cases[i].when);
		if (!cron_parse(&arena, &place, text, &cron))
			fail_msg("%s", report.latest);
		for (int due = 0; due < 2; due++) {
			const char *at = due ? cases[i].due : cases[i].not_due;
			struct tm time = {0};
			if (!at)
				continue;
			assert_non_null(strptime(at, "%Y-%m-%d %H:%M", &time));
			timegm(&time);
			if (cron_is_due(&cron, &time) != due)
				fail_msg("\"%s\" at %s: expected %d", cases[i].when, at, due);
		}
	}
}

static void its_command_is_words(void **state)
{
	struct cron cron;

	(void)state;
	assert_true(cron_parse(&arena, &place, "@daily /usr/bin/php8.2 'my file.php' -q \"a b\"",
			       &cron));
	assert_int_equal(cron.command.count, 4);
	assert_string_equal(cron.command.word[1], "my file.php");
	assert_true(cron_runs_php(&cron));
	assert_true(cron_parse(&arena, &place, "@daily /usr/bin/convert a b", &cron));
	assert_false(cron_runs_php(&cron));
	assert_true(cron_parse(&arena, &place, "@daily /opt/phpunit", &cron));
	assert_false(cron_runs_php(&cron));
}

static void what_is_wrong_is_named(void **state)
{
	static const struct {
		const char *text, *message;
	} cases[] = {
		{"60 * * * * php x",
		 "c:7: cron: found \"60\", expected a minute from 0 to 59, or *, "
		 "1-5, 1,3,5, */2"},
		{"* 24 * * * php x", "found \"24\", expected an hour from 0 to 23"},
		{"* * 0 * * php x", "found \"0\", expected a day of the month from 1 to 31"},
		{"* * * 13 * php x", "found \"13\", expected a month from 1 to 12"},
		{"* * * * 8 php x", "found \"8\", expected a weekday from 0 to 7"},
		{"5-1 * * * * php x", "found \"5-1\", expected a minute"},
		{"*/0 * * * * php x", "found \"*/0\", expected a minute"},
		{"*/90 * * * * php x", "found \"*/90\", expected a minute"},
		{"1, * * * * php x", "found \"1,\", expected a minute"},
		{"1x * * * * php x", "found \"1x\", expected a minute"},
		{"99999999999999999999 * * * * php x", "expected a minute"},
		{"* * * * php x", "found \"php\", expected a weekday"},
		{"* * * * *", "found 5 words, expected five that say when"},
		{"@daily", "found no command, expected one"},
		{"@reboot php x", "found \"@reboot\", expected @hourly"},
		{"@daily wget http://a.example/cron.php",
		 "found \"wget\", expected php with a script"},
		{"@daily php x >/dev/null 2>&1",
		 "found \">/dev/null\", expected words of the command"},
		{"@daily php x 2>&1", "found \"2>&1\", expected words of the command"},
		{"@daily php x && /bin/true", "found \"&&\", expected words of the command"},
		{"@daily php x | /bin/cat", "found \"|\", expected words of the command"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct cron cron;
		report = (struct config_report){0};
		assert_false(cron_parse(&arena, &place, cases[i].text, &cron));
		assert_int_equal(report.count, 1);
		if (!strstr(report.latest, cases[i].message))
			fail_msg("%s: \"%s\", expected \"%s\"", cases[i].text, report.latest,
				 cases[i].message);
	}
}

static int runs_on(time_t day, const char *text)
{
	struct crontab table = {.shell = true};
	struct cron cron;
	int runs = 0;

	assert_true(crontab_parse(&arena, &place, &table, "CRON_TZ=Europe/Berlin", &cron));
	assert_false(cron_was_due(&cron, day, day + 86400));
	assert_true(crontab_parse(&arena, &place, &table, text, &cron));
	for (time_t minute = day; minute < day + 86400; minute += 60)
		runs += cron_was_due(&cron, minute - 60, minute);
	return runs;
}

static void a_task_is_neither_skipped_nor_repeated_when_the_clocks_change(void **state)
{
	const time_t days[] = {1774742400, 1792886400}; /* 29 March and 25 October 2026 */

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(runs_on(days[i], "30 2 * * sun x"), 1);
		assert_int_equal(runs_on(days[i], "30 * * * * x"), 24);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(each_field_says_when, forget),
		cmocka_unit_test_teardown(its_command_is_words, forget),
		cmocka_unit_test_teardown(what_is_wrong_is_named, forget),
		cmocka_unit_test_teardown(
			a_task_is_neither_skipped_nor_repeated_when_the_clocks_change, forget),
	};

	return cmocka_run_group_tests_name("cron", tests, NULL, NULL);
}
