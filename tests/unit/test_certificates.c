/* Which names a certificate is for, which an authority can be asked for, and what that may make us
 * write. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/web/certificates/challenge.h"
#include "services/web/certificates/order.h"
#include "services/web/certificates/pair.h"
#include "services/web/certificates/renewal.h"
#include "src/base/small_file.h"
#include "src/syntax/lines.h"

static void a_star_stands_for_one_label(void **state)
{
	char *names[] = {(char[]){"a.example"}, (char[]){"*.B.example"}};
	const struct pair pair = {.names = {.word = names, .count = 2}};
	static const struct {
		int line;
		const char *host;
		bool covered;
	} rows[] = {
		{__LINE__, "a.example", true},
		{__LINE__, "A.example", true},
		{__LINE__, "www.a.example", false},
		{__LINE__, "x.b.example", true},
		{__LINE__, "b.example", false},
		{__LINE__, "x.y.b.example", false},
		{__LINE__, "*.b.example", true},
		{__LINE__, "*.a.example", false},
		{__LINE__, "", false},
	};
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (pair_covers(&pair, rows[i].host) != rows[i].covered)
			fail_msg("row of line %d: %s", rows[i].line, rows[i].host);
}

static void an_authority_is_asked_for_what_it_can_look_at(void **state)
{
	char *names[] = {(char[]){"a.example"}, (char[]){"*.a.example"}, (char[]){"192.0.2.7"},
			 (char[]){"b.example"}};
	const struct words all = {.word = names, .count = 4};
	struct arena arena = {0};
	struct words asked;
	(void)state;

	assert_true(order_names(&arena, &all, &asked));
	assert_int_equal(asked.count, 2);
	assert_string_equal(asked.word[1], "b.example");
	arena_free(&arena);
}

static bool hook(struct challenge *challenge, const char *method, const char *token,
		 const char *response)
{
	struct challenge_request request = {.host = "a.example"};

	snprintf(request.method, sizeof(request.method), "%s", method);
	snprintf(request.token, sizeof(request.token), "%s", token);
	snprintf(request.response, sizeof(request.response), "%s", response);
	return challenge_handle(challenge, &request);
}

static void its_answer_lies_where_it_was_told_and_nowhere_else(void **state)
{
	char store[] = "/tmp/certificates-XXXXXX", path[64], text[16] = "";
	struct challenge challenge = {.store = mkdtemp(store)};
	const char *const by_dns[] = {ORDER_HOOK_NAME, "begin",	 "dns-01", "a.example",
				      "token",	       "answer", NULL};
	(void)state;

	snprintf(path, sizeof(path), "%s/challenge/to-ken_1", store);
	assert_true(hook(&challenge, "begin", "to-ken_1", "an.swer"));
	assert_int_equal(small_file_read(AT_FDCWD, path, text, sizeof(text)), strlen("an.swer"));
	assert_string_equal(text, "an.swer");
	assert_true(hook(&challenge, "done", "to-ken_1", "an.swer"));
	assert_int_equal(access(path, F_OK), -1);
	assert_string_equal(challenge.host, "");
	assert_true(hook(&challenge, "begin", "token", "answer"));
	assert_true(hook(&challenge, "failed", "token", "answer"));
	assert_string_equal(challenge.host, "a.example");

	assert_int_equal(order_hook(6, (char **)(uintptr_t)by_dns), 1);
	assert_false(hook(&challenge, "begin", "../token", "answer"));
	assert_false(hook(&challenge, "begin", ".", "answer"));
	assert_false(hook(&challenge, "begin", "", "answer"));
	assert_false(hook(&challenge, "begin", "token", "<script>"));
	snprintf(path, sizeof(path), "%s/challenge", store);
	assert_int_equal(rmdir(path), 0);
	assert_int_equal(rmdir(store), 0);
}

#define DAY (24L * 3600)

static char apex[] = "a.example", www[] = "www.a.example", alias[] = "shop.example";

/* On that day of a certificate of 90 days, which has the first `count` of the three names. */
static struct renewal on_day(time_t day, size_t count)
{
	static char *names[] = {apex, www, alias};

	return (struct renewal){
		.present = {.names = {.word = names, .count = count}, .until = 90 * DAY},
		.implied = www,
		.now = day * DAY,
		.looked = day * DAY};
}

static void what_is_ordered_after_a_refusal(void **state)
{
	static const struct {
		int line, day;
		size_t has;
		const char *refused, *next; /* "": nothing */
	} rows[] = {
		{__LINE__, 61, 3, www, ""}, /* a passing fault costs no name */
		{__LINE__, 82, 3, alias, ""},
		{__LINE__, 61, 3, NULL, ""},
		{__LINE__, 83, 3, www,
		 "a.example shop.example"}, /* a lasting one costs only that */
		{__LINE__, 83, 3, apex, "www.a.example shop.example"},
		{__LINE__, 83, 3, NULL, ""},
		{__LINE__, 61, 2, alias,
		 "a.example www.a.example"}, /* a new alias blocks nothing */
		{__LINE__, 61, 2, NULL, "a.example www.a.example"},
		{__LINE__, 10, 2, alias, ""}, /* and causes no order that gains nothing */
		{__LINE__, 10, 1, www, "a.example shop.example"},
		{__LINE__, 99, 0, alias, "a.example www.a.example"},
		{__LINE__, 99, 0, NULL, "a.example"},
	};
	struct arena arena = {0};
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct renewal renewal = on_day(rows[i].day, rows[i].has);
		struct words names = {.word = (char *[]){apex, www, alias}, .count = 3};
		assert_true(renewal_is_due(&renewal, &names));
		const char *next = renewal_narrow(&renewal, &names, rows[i].refused)
					   ? words_join(&arena, &names)
					   : "";
		if (strcmp(next, rows[i].next) != 0)
			fail_msg("row of line %d: \"%s\"", rows[i].line, next);
	}
	arena_free(&arena);
}

static void an_implied_name_is_tried_less_and_less_often(void **state)
{
	struct words names = {.word = (char *[]){apex, www}, .count = 2};
	struct renewal renewal = on_day(0, 1);
	int orders = 0;
	(void)state;

	for (; renewal.now < 60 * DAY; renewal.looked = renewal.now, renewal.now += 3600)
		orders += renewal_is_due(&renewal, &names);
	assert_int_equal(orders, 10);
	renewal = on_day(99, 0);
	assert_false(renewal_narrow(&renewal, &names, apex)); /* never alone */
}

static void a_rejected_name_is_found_as_a_whole_word(void **state)
{
	const struct words names = {.word = (char *[]){apex, www, alias}, .count = 3};
	(void)state;

#define ERROR "\"type\": \"urn:ietf:params:acme:error:"
	assert_ptr_equal(
		order_rejected_name(ERROR "rejectedIdentifier\" for \\\"www.a.example\\\"", &names),
		www);
	assert_ptr_equal(order_rejected_name(
				 "at https://a.example/ " ERROR "caa\" for shop.example.", &names),
			 alias);
	assert_null(order_rejected_name(ERROR "rejectedIdentifier\" a.example.org", &names));
	assert_null(order_rejected_name(ERROR "rateLimited\" for a.example", &names));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_star_stands_for_one_label),
		cmocka_unit_test(an_authority_is_asked_for_what_it_can_look_at),
		cmocka_unit_test(its_answer_lies_where_it_was_told_and_nowhere_else),
		cmocka_unit_test(what_is_ordered_after_a_refusal),
		cmocka_unit_test(an_implied_name_is_tried_less_and_less_often),
		cmocka_unit_test(a_rejected_name_is_found_as_a_whole_word),
	};

	return cmocka_run_group_tests_name("certificates", tests, NULL, NULL);
}
