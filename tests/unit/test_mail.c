/* What curl is told of a message, what becomes of it, which addresses and relays are taken, and
 * which node sends it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* A relay that takes everything, until the address of the share leaves. */
#define post_send take
#include "services/sites/mail/count.h"
#include "services/sites/mail/queue.c"
#include "services/sites/mail/relay.h"
#include "src/base/arena.h"
#include "src/syntax/mail.h"

static void its_settings(void **state)
{
	static const struct mail_relay relay = {.url = "smtp://r.example:587", .user = "a\"b\\c"};
	const struct post post = {&relay,	   "d:\"e",	  "s.example",
				  "www@s.example", "x@y.example", NULL};
	char text[1024] = "";
	FILE *to = fmemopen(text, sizeof(text), "w");

	(void)state;
	assert_non_null(to);
	post_settings(&post, "AUTH=PLAIN", to);
	fclose(to);
	assert_string_equal(
		text, "silent\nurl = \"smtp://r.example:587/s.example\"\n"
		      "mail-from = \"<www@s.example>\"\nmail-rcpt = \"<x@y.example>\"\n"
		      "user = \"a\\\"b\\\\c:d:\\\"e\"\nlogin-options = \"AUTH=PLAIN\"\nssl-reqd\n"
		      "upload-file = \"-\"\ncrlf\nconnect-timeout = 20\nmax-time = 600\n"
		      "dump-header = \"-\"\n"
		      "write-out = \"\\ncurl: (%{exitcode}) %{errormsg}\\n"
		      "%{response_code} %{size_upload}\"\n");
}

static void what_becomes_of_it(void **state)
{
	(void)state;
	assert_int_equal(post_result(0, 250, true), POSTED);
	assert_int_equal(post_result(55, 550, false), POST_REFUSED);  /* no such recipient */
	assert_int_equal(post_result(55, 451, false), POST_LATER);    /* greylisted */
	assert_int_equal(post_result(55, 421, false), POST_NO_RELAY); /* it goes off */
	assert_int_equal(post_result(7, 0, false), POST_NO_RELAY);    /* nobody listens */
	assert_int_equal(post_result(67, 535, false), POST_NO_RELAY); /* the password */
	assert_int_equal(post_result(60, 220, false), POST_NO_RELAY); /* its certificate */
	assert_int_equal(post_result(127, 0, false), POST_NO_RELAY);  /* no curl */
	assert_int_equal(post_result(55, 530, false), POST_NO_RELAY); /* it wants a login */
	assert_int_equal(post_result(8, 554, false), POST_NO_RELAY);  /* in place of a greeting */
	assert_int_equal(post_result(8, 554, true), POST_REFUSED);    /* a spam filter */
	assert_int_equal(post_result(8, 452, true), POST_LATER);
	assert_int_equal(post_result(56, 354, true), POST_LATER); /* it hangs up on this text */
	assert_true(post_is_about_message("450 4.1.2 domain not found"));
	assert_true(post_is_about_message("556 5.1.10"));
	assert_false(post_is_about_message("553 5.1.8 bad sender"));
	assert_false(post_is_about_message("554 5.7.1 5.1.1"));
	assert_false(post_is_about_message("550"));
}

/* The file is read in pieces, which may end between CR and LF. */
static void only_lf_ends_a_line(void **state)
{
	char first[] = "a\r.\rb\n\0.\r\nc\r", second[] = "\n\n";
	bool after_cr = false;

	(void)state;
	first[post_clean(first, sizeof(first) - 1, &after_cr)] = '\0';
	assert_string_equal(first, "a\n.\nb\n.\nc\n");
	assert_int_equal(post_clean(second, 2, &after_cr), 1);
}

static void an_hour_begins_with_its_first_message(void **state)
{
	const time_t start = 1800000000;
	struct mail_count count = {0};

	(void)state;
	count_add(&count, 2, start);
	count_add(&count, 1, start + 3000);
	assert_int_equal(count_left(&count, 5, start + 3599), 2);
	assert_int_equal(count_left(&count, 2, start + 3599), 0); /* the limit was lowered */
	assert_int_equal(count_left(&count, 5, start - 2), 2);	  /* the other node's clock */
	assert_int_equal(count_left(&count, 5, start + 3600), 5);
	assert_int_equal(count_left(&count, 5, start - 86400), 5);
}

static void a_message_is_tried_again_after_five_minutes_or_a_restart(void **state)
{
	struct turn turn = {.retries = true, .started_ms = 1000000};

	(void)state;
	assert_true(is_due(&turn, 999999, 1000001));
	assert_false(is_due(&turn, 1000001, 1300000));
	assert_true(is_due(&turn, 1000001, 1300001));
	assert_false(is_due(&turn, 500000, 500001)); /* the clock was set back */
	assert_true(is_due(&turn, 9000000, 1000001));
	turn.retries = false;
	assert_false(is_due(&turn, 1000001, 1300001));
	assert_true(is_due(&turn, 0, 1000001));
}

static void an_hour_has_ten_bounces(void **state)
{
	const time_t start = 1800000000;
	struct mail_count count = {.start = start, .sent = 20, .bounces = COUNT_BOUNCES_MAX};

	(void)state;
	assert_false(count_allows_bounce(&count, start + 3599));
	count_add(&count, 1, start + 3600);
	assert_true(count_allows_bounce(&count, start + 3601));
}

static void addresses(void **state)
{
	static const char *const good[] = {"a@b", "first.last+tag@mail.example.org",
					   "o'neil@x.example"};
	static const char *const bad[] = {"",	   "a",	    "a@",    "@b",
					  "a@b@c", "-a@b",  "a b@c", "a@b\nx",
					  "a@b,c", "<a@b>", "a\"@b", "\xc3\xa4@b"};

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_true(mail_address_is_good(good[i]));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		if (mail_address_is_good(bad[i]))
			fail_msg("taken: %s", bad[i]);
}

static void relays(void **state)
{
	static const struct {
		const char *text, *url, *user, *message;
	} cases[] = {
		{"smtp.example.org", "smtp://smtp.example.org:25", NULL, NULL},
		{"SMTP.example.org me@x", "smtp://smtp.example.org:587", "me@x", NULL},
		{"smtps://smtp.example.org me", "smtps://smtp.example.org:465", "me", NULL},
		{"smtp://10.0.0.1:2525", "smtp://10.0.0.1:2525", NULL, NULL},
		{"a.example:x", NULL, NULL, "found \"x\", expected a number from 1 to 65535"},
		{"a b c", NULL, NULL, "found 3 words, expected HOST:PORT, and maybe a user"},
		{"http://a.example", NULL, NULL, "found \"//a.example\", expected a number"},
	};
	static struct config_report report;
	const struct place place = {&report, "c", 1, "mail-relay"};
	struct arena arena = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct mail_relay relay = {0};
		const bool good = value_mail_relay(&arena, &place, cases[i].text, &relay);
		if (good != !cases[i].message ||
		    (!good && !strstr(report.latest, cases[i].message)))
			fail_msg("%s: %s", cases[i].text, report.latest);
		if (!good)
			continue;
		assert_string_equal(relay.url, cases[i].url);
		assert_string_equal(relay.user ? relay.user : "-",
				    cases[i].user ? cases[i].user : "-");
	}
	struct mail_relay relay = {0};
	assert_false(value_mail_relay_key(&arena, &place, "AAAA", &relay));
	assert_false(value_mail_relay_key(
		&arena, &place, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\"", &relay));
	assert_true(value_mail_relay_key(&arena, &place,
					 "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", &relay));
	arena_free(&arena);
}

#define MARK "cluster/serving@nfs-a"

enum posted take(const struct post *post, int message, size_t length,
		 char response[POST_RESPONSE_BYTES])
{
	response[0] = '\0';
	(void)length;
	(void)post;
	(void)message;
	return unlink(MARK) < 0 ? POST_LATER : POSTED;
}

static void put(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	assert_true(fputs(text, file) >= 0);
	assert_int_equal(fclose(file), 0);
}

/* Its next holder begins with what is left, and nobody gets a message twice. */
static void an_address_leaves_while_messages_are_sent(void **state)
{
	static const struct cluster_address address = {.name = "nfs-a"};
	static struct cluster_share site = {.name = "a.example", .address = &address};
	static struct key_values settings;
	static const struct cluster cluster = {.settings = &settings};
	const struct turn turn = {.cluster = &cluster,
				  .site = &site,
				  .attempts = 9,
				  .journal = STDERR_FILENO,
				  .stop = -1};
	char root[] = "/tmp/test-mail-XXXXXX", command[64];

	(void)state;
	mail_site(&site)->from = "www@a.example";
	assert_non_null(mkdtemp(root));
	assert_int_equal(chdir(root), 0);
	assert_int_equal(setenv("SUPERVISOR_RUN", root, 1), 0);
	assert_int_equal(mkdir("cluster", 0755) | mkdir("a.example", 0755) |
				 mkdir("a.example/.mail", 0755),
			 0);
	put("a.example/.mail/1.mail", "x@y.example\n\ntext\n");
	put("a.example/.mail/2.mail", "x@y.example\n\ntext\n");
	assert_int_equal(queue_run(&turn, open("a.example/.mail", O_RDONLY)).taken, 0);
	serving_begin(address.name);
	const struct turn_report report = queue_run(&turn, open("a.example/.mail", O_RDONLY));
	assert_int_equal(report.taken, 1);
	assert_int_equal(report.now[QUEUE_WAITING], 1);
	assert_int_equal(access("a.example/.mail/2.mail", F_OK), 0);
	snprintf(command, sizeof(command), "rm -r %s", root);
	assert_int_equal(system(command), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(its_settings),
		cmocka_unit_test(what_becomes_of_it),
		cmocka_unit_test(only_lf_ends_a_line),
		cmocka_unit_test(an_hour_begins_with_its_first_message),
		cmocka_unit_test(a_message_is_tried_again_after_five_minutes_or_a_restart),
		cmocka_unit_test(an_hour_has_ten_bounces),
		cmocka_unit_test(addresses),
		cmocka_unit_test(relays),
		cmocka_unit_test(an_address_leaves_while_messages_are_sent),
	};

	return cmocka_run_group_tests_name("mail", tests, NULL, NULL);
}
