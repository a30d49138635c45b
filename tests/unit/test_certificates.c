/* Which names a certificate is for, which an authority can be asked for, and what that may make us
 * write. */
#include <arpa/inet.h>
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

#define NOW   (20000 * DAY_S)
#define HOSTS 4

static char *host_names[HOSTS] = {(char[]){"a.example"}, (char[]){"www.a.example"},
				  (char[]){"shop.example"}, (char[]){"*.a.example"}};

struct example {
	struct host host[HOSTS];
	struct renewal renewal;
	struct renewal_plan plan;
};

/*
 * On that day of a certificate of 90 days. A letter for each name says where it leads: here,
 * elsewhere or unknown. A capital one is in the certificate.
 */
static void set_up(struct example *e, int day, const char *letters)
{
	*e = (struct example){.renewal = {.host = e->host,
					  .host_count = strlen(letters),
					  .from = NOW - day * DAY_S,
					  .until = NOW + (90 - day) * DAY_S}};
	for (size_t i = 0; letters[i]; i++)
		e->host[i] =
			(struct host){.name = host_names[i],
				      .implied = i == 1,
				      .covered = letters[i] < 'a',
				      .checked = NOW,
				      .since = NOW,
				      .reach.leads = strchr("hH", letters[i])	? LEADS_HERE
						     : strchr("eE", letters[i]) ? LEADS_ELSEWHERE
										: LEADS_UNKNOWN};
}

/* The first letters of the names that are ordered at that time. */
static const char *ordered(struct example *e, time_t now)
{
	static char letters[HOSTS + 1];

	for (size_t i = 0; i < e->renewal.host_count; i++)
		e->host[i].checked = now;
	renewal_plan(&e->renewal, RENEWAL_NAMES_MAX, now, &e->plan);
	memset(letters, 0, sizeof(letters));
	for (size_t i = 0; e->plan.step == STEP_ORDER && i < e->plan.count; i++)
		letters[i] = e->plan.host[i]->name[0];
	return letters;
}

static void refuse(struct example *e, int host, time_t now)
{
	renewal_refused(&e->renewal, &e->plan,
			&(struct refusal){.scope = host < 0 ? REFUSAL_ORDER : REFUSAL_NAME,
					  .name = host < 0 ? NULL : host_names[host]},
			now);
}

static void what_is_ordered(void **state)
{
	static const struct {
		int line, day;
		const char *hosts, *first;
		enum renewal_rank rank;
		int refused;
		const char *next;
	} rows[] = {
		{__LINE__, 99, "eee", "", 0, 0, NULL},
		{__LINE__, 99, "heh", "as", RANK_NEW_NAME, 2, "a"},
		{__LINE__, 99, "ehe", "w", RANK_NEW_NAME, 1, ""},
		{__LINE__, 99, "uuu", "aws", RANK_SPARE, 1, "as"},
		{__LINE__, 99, "uue", "aw", RANK_SPARE, 0, ""}, /* never www alone */
		{__LINE__, 99, "huuu", "a", RANK_NEW_NAME, -1, ""},
		{__LINE__, 10, "HHe", "", 0, 0, NULL},
		{__LINE__, 10, "HHh", "aws", RANK_NEW_NAME, 2, ""},
		{__LINE__, 10, "HhE", "asw", RANK_NEW_NAME, 2, "aw"}, /* a dead name blocks none */
		{__LINE__, 10, "HhU", "asw", RANK_NEW_NAME, 2, ""},
		{__LINE__, 10, "HhH", "asw", RANK_NEW_NAME, 2, ""},
		{__LINE__, 61, "HHE", "aws", RANK_DUE, 2, ""}, /* a passing fault costs no name */
		{__LINE__, 61, "UUu", "aws", RANK_SPARE_DUE, 2, "aw"},
		{__LINE__, 61, "EEE", "", 0, 0, NULL}, /* imported, and not moved */
		{__LINE__, 83, "EEE", "aws", RANK_SPARE_URGENT, 0, ""},
		{__LINE__, 83, "HHH", "aws", RANK_URGENT, 2, ""},
		{__LINE__, 89, "HHH", "aws", RANK_URGENT, 2, "aw"},
		{__LINE__, 88, "HHhU", "", 0, 0, NULL}, /* a wildcard */
		{__LINE__, 89, "HHhU", "aws", RANK_URGENT, 2, "aw"},
	};
	struct example e;
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		set_up(&e, rows[i].day, rows[i].hosts);
		const char *names = ordered(&e, NOW);
		if (strcmp(names, rows[i].first) != 0 || (*names && e.plan.rank != rows[i].rank))
			fail_msg("row of line %d: \"%s\", rank %d", rows[i].line, names,
				 e.plan.rank);
		if (!rows[i].next)
			continue;
		refuse(&e, rows[i].refused, NOW);
		if (strcmp(names = ordered(&e, NOW + 1), rows[i].next) != 0)
			fail_msg("row of line %d: then \"%s\"", rows[i].line, names);
	}
}

static void a_dead_name_is_dropped_after_a_day_or_on_request(void **state)
{
	struct example e;
	time_t now = NOW;
	(void)state;

	set_up(&e, 61, "HHU");
	for (; strcmp(ordered(&e, now), "aw") != 0 && now < NOW + 2 * DAY_S; now += 60)
		if (e.plan.step == STEP_ORDER)
			refuse(&e, 2, now);
	assert_int_equal(now, NOW + DAY_S);

	set_up(&e, 10, "HeU");
	e.renewal.forced = true;
	e.renewal.requested = NOW - 1;
	assert_string_equal(ordered(&e, NOW), "as");
	assert_int_equal(e.plan.rank, RANK_FORCED);
	refuse(&e, 2, NOW);
	assert_string_equal(ordered(&e, NOW), "a");
	/* The check may be wrong, so the request also tries www. once. */
	e.renewal.forced = e.host[2].covered = false;
	assert_string_equal(ordered(&e, NOW), "aw");
	refuse(&e, 1, NOW);
	assert_string_equal(ordered(&e, NOW + DAY_S), "as");
}

static void after_a_long_fault_of_a_site_its_names_return_together(void **state)
{
	struct example e;
	time_t now = NOW;
	(void)state;

	set_up(&e, 61, "UUU");
	for (; now < NOW + 3 * DAY_S; now += 60)
		if (*ordered(&e, now))
			refuse(&e, (int)(e.plan.host[0] - e.host), now);
	while (!*ordered(&e, now))
		now++;
	assert_string_equal(ordered(&e, now), "aws");
}

static void a_name_that_comes_and_goes_costs_few_orders(void **state)
{
	struct example e;
	int orders = 0;
	(void)state;

	set_up(&e, 10, "HHh");
	for (time_t now = NOW; now < NOW + DAY_S; now += 60) {
		const struct reach reach = {.leads = now / 60 % 2 ? LEADS_HERE : LEADS_UNKNOWN,
					    .addresses = (uint32_t)now};
		renewal_checked(&e.renewal, &e.host[2], &reach, now);
		if (*ordered(&e, now)) {
			orders++;
			refuse(&e, 2, now);
		}
	}
	assert_in_range(orders, 5, 20);

	/* An implied name that cannot be checked. */
	set_up(&e, 0, "Uu");
	orders = 0;
	for (time_t now = NOW; now < NOW + 59 * DAY_S; now += 600)
		if (*ordered(&e, now)) {
			orders++;
			refuse(&e, 1, now);
		}
	assert_int_equal(orders, 12);
}

static struct refusal refusal_after(int status, const char *header, const char *type,
				    const char *detail)
{
	static struct response response;
	const struct words names = {.word = host_names, .count = 3};
	char text[1024];

	response = (struct response){0};
	snprintf(text, sizeof(text),
		 "uacme: acme_post: HTTP headers:\nRetry-After: 77\r\n"
		 "uacme: an earlier message about www.a.example\n"
		 "uacme: acme_post: HTTP headers:\n%s\r\n"
		 "uacme: acme_post: return code %d, json=\n{\n}\n"
		 "uacme: failed to create new order at https://a.example/\n"
		 "uacme: the server reported the following error:\n{\n"
		 "    \"type\": \"urn:ietf:params:acme:error:%s\",\n    \"detail\": \"%s\"\n}\n",
		 header, status, type, detail);
	for (const char *at = text; *at; at++)
		response_add(&response, at, 1);
	return response_refusal(&response, &names, NOW);
}

static void what_a_refusal_is_about(void **state)
{
	static const struct {
		int line, status;
		const char *header, *type, *detail;
		enum refusal_scope scope;
		const char *name;
		time_t retry_s;
	} rows[] = {
		{__LINE__, 400, "", "rejectedIdentifier", "for \\\"www.a.example\\\"", REFUSAL_NAME,
		 "www.a.example", 0},
		{__LINE__, 403, "", "caa", "for shop.example.", REFUSAL_NAME, "shop.example", 0},
		{__LINE__, 400, "", "rejectedIdentifier", "a.example.org", REFUSAL_ORDER, NULL, 0},
		{__LINE__, 403, "", "caa",
		 "\\n    \\\"type\\\": \\\"urn:ietf:params:acme:error:rateLimited", REFUSAL_ORDER,
		 NULL, 0},
		{__LINE__, 400, "", "malformed", "more than 2 identifiers", REFUSAL_SIZE, NULL, 0},
		{__LINE__, 400, "", "malformed", "more than 63 bytes", REFUSAL_ORDER, NULL, 0},
		{__LINE__, 429, "retry-after: 90", "rateLimited", "many certificates for a.example",
		 REFUSAL_DOMAIN, "a.example", 90},
		{__LINE__, 429, "", "rateLimited", "failed authorizations for a.example",
		 REFUSAL_NAME, "a.example", 3600},
		{__LINE__, 429, "Retry-After: 90", "rateLimited", "this exact set", REFUSAL_ORDER,
		 NULL, 90},
		{__LINE__, 429, "Retry-After: 99999999999999999999", "rateLimited", "",
		 REFUSAL_ORDER, NULL, 8 * DAY_S},
		{__LINE__, 503, "Retry-After: Fri, 04 Oct 2024 00:02:00 GMT", "serverInternal", "",
		 REFUSAL_ALL, NULL, 120},
	};
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct refusal got =
			refusal_after(rows[i].status, rows[i].header, rows[i].type, rows[i].detail);
		if (got.scope != rows[i].scope ||
		    got.retry != (rows[i].retry_s ? NOW + rows[i].retry_s : 0) ||
		    strcmp(got.name ? got.name : "", rows[i].name ? rows[i].name : "") != 0)
			fail_msg("row of line %d: scope %d", rows[i].line, got.scope);
	}
}

static void only_a_public_address_is_asked(void **state)
{
	static const char *const public[] = {"::ffff:198.51.100.7", "::ffff:172.32.0.1",
					     "2001:db8::1"};
	static const char *const closed[] = {"::ffff:0.0.0.0",
					     "::ffff:10.1.2.3",
					     "::ffff:100.127.0.1",
					     "::ffff:127.0.0.2",
					     "::ffff:169.254.7.7",
					     "::ffff:172.31.0.1",
					     "::ffff:192.168.0.1",
					     "::ffff:255.255.255.255",
					     "::ffff:203.0.113.200",
					     "::",
					     "::1",
					     "fe80::1",
					     "fd00::1",
					     "ff02::1",
					     "64:ff9b::10.0.0.1",
					     "2002:a00:1::1",
					     "2001::1"};
	static struct cluster cluster = {.node_count = 1, .node[0].address.length = 24};
	struct in6_addr address;
	(void)state;

	inet_pton(AF_INET, "203.0.113.1", &cluster.node[0].address.address);
	for (size_t i = 0; i < sizeof(public) / sizeof(*public); i++)
		if (inet_pton(AF_INET6, public[i], &address) != 1 ||
		    !reach_is_public(&cluster, &address))
			fail_msg("%s", public[i]);
	for (size_t i = 0; i < sizeof(closed) / sizeof(*closed); i++)
		if (inet_pton(AF_INET6, closed[i], &address) != 1 ||
		    reach_is_public(&cluster, &address))
			fail_msg("%s", closed[i]);
}

static void a_dns_response_is_read_within_its_bounds(void **state)
{
	/* A question, an alias, and an address. */
	static const uint8_t whole[] = "\0\1\x81\x80\0\1\0\2\0\0\0\0"
				       "\1x\0\0\1\0\1"
				       "\xc0\x0c\0\5\0\1\0\0\0\1\0\4\2yz\0"
				       "\2yz\0\0\1\0\1\0\0\0\1\0\4\xc0\0\2\7";
	struct reach_addresses found = {0};
	(void)state;

	for (size_t size = 1; size < sizeof(whole); size++) {
		uint8_t *part = malloc(size);
		assert_non_null(part);
		assert_int_equal(reach_parse(memcpy(part, whole, size), size, &found),
				 size == sizeof(whole) - 1);
		free(part);
	}
	assert_int_equal(found.count, 1);
	assert_memory_equal(found.address[0].s6_addr + 12, "\xc0\0\2\7", 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_star_stands_for_one_label),
		cmocka_unit_test(its_answer_lies_where_it_was_told_and_nowhere_else),
		cmocka_unit_test(what_is_ordered),
		cmocka_unit_test(a_dead_name_is_dropped_after_a_day_or_on_request),
		cmocka_unit_test(after_a_long_fault_of_a_site_its_names_return_together),
		cmocka_unit_test(a_name_that_comes_and_goes_costs_few_orders),
		cmocka_unit_test(what_a_refusal_is_about),
		cmocka_unit_test(only_a_public_address_is_asked),
		cmocka_unit_test(a_dns_response_is_read_within_its_bounds),
	};

	return cmocka_run_group_tests_name("certificates", tests, NULL, NULL);
}
