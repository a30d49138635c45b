/* cluster.conf as people type it: each spelling gives the value that was meant, or an error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "services/web/lighttpd/feature.h"
#include "services/sites/mail/feature.h"
#include "services/node/names/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/storage/quota/feature.h"
#include "src/clusterfile/parse.h"
#include "src/syntax/lines.h"

#define COUNT(table) (sizeof(table) / sizeof((table)[0]))

static struct config_report report;
static struct arena arena;

/* NULL when it is refused. */
static const struct cluster *parse(const char *top, const char *name, const char *keys)
{
	char text[2048];

	snprintf(text, sizeof(text),
		 "cluster = c\nvoters = d\n%s\n"
		 "[node d]\nrole = data\naddress = 10.0.0.1/24\nkey = none\ndisk = /dev/vdb\n"
		 "[address nfs]\naddress = 10.0.0.2/24\nrole = data\nprefer = d\n"
		 "[share %s]\naddress = nfs\n%s\n",
		 top, name, keys);
	memset(&report, 0, sizeof(report));
	arena_free(&arena);
	return cluster_parse(&arena, "c", text, strlen(text), &report);
}

static const struct cluster *taken(const char *top, const char *name, const char *keys)
{
	const struct cluster *cluster = parse(top, name, keys);

	if (!cluster)
		fail_msg("%s", report.finding[0]);
	return cluster;
}

static const struct cluster_share *site(const char *name, const char *keys)
{
	return taken("", name, keys)->share;
}

static void refused(const char *name, const char *keys, const char *message)
{
	assert_null(parse("", name, keys));
	if (!strstr(report.finding[0], message))
		fail_msg("%s", report.finding[0]);
}

static const char *joined(const struct words *words)
{
	const char *text = "";

	for (size_t i = 0; i < words->count; i++)
		text = arena_printf(&arena, "%s<%s>", text, words->word[i]);
	return text;
}

static void sizes_have_the_units_of_a_price_list(void **state)
{
	static const struct {
		const char *line;
		uint64_t mebibytes;
	} cases[] = {
		{"quota = 5GB", 5120},	{"quota = 5 GB", 5120},	  {"quota = 5g", 5120},
		{"quota = 5GiB", 5120}, {"quota = 1.5G", 1536},	  {"quota = 0.25 gb", 256},
		{"quota = 500Mb", 500}, {"quota = 1TB", 1048576}, {"quota = 2048kB", 2},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_int_equal(quota_site(site("a", cases[i].line))->bytes,
				 cases[i].mebibytes << 20);
	/* One and a half, or fifteen hundred? */
	refused("a", "quota = 1.500M", "expected a size such as 64K, 1M, 2G, 1.5G");
	refused("a", "quota = 1,500M", "expected a size such as 64K, 1M, 2G, 1.5G");
	refused("a", "quota = 5000000.5", "expected a size");
	refused("a", "quota = 5Gbit", "expected a size");
	refused("a", "quota = 16777216T", "expected a size");
}

static void yes_and_no_have_other_names(void **state)
{
	(void)state;
	assert_true(taken("strict-reads = true", "a", "")->strict_reads);
	assert_true(taken("strict-reads = Yes", "a", "")->strict_reads);
	assert_true(taken("strict-reads = ON", "a", "")->strict_reads);
	assert_false(taken("strict-reads = False", "a", "")->strict_reads);
	assert_int_equal(mail_site(site("a", "mail = off"))->limit, 0);
	assert_int_equal(php_site(site("a", "programs = None"))->programs.count, 0);
}

/* "closed = /a, /b" once closed a folder "a," and left /a open. */
static void commas_part_the_words_of_a_list(void **state)
{
	static const char *const cases[][2] = {
		{"closed = /a, /b,", "</a></b>"},
		{"closed = /a,/b;/c ; /d", "</a></b></c></d>"},
		{"closed = \"/a b\", '/c d',“/e, f”", "</a b></c d></e, f>"},
		{"closed = /a,b", "</a,b>"},
		{"closed = \"/a,\"", "</a,>"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_string_equal(joined(&web_site(site("a", cases[i][0]))->closed), cases[i][1]);
	assert_string_equal(
		joined(&web_site(site("a", "names = b.example, c.example,d.example"))->names),
		"<b.example><c.example><d.example>");
	assert_true(taken("operators = d,", "a", "")->node[0].operates);
	refused("a", "closed = ,", "expected a value");
	assert_string_equal(joined(&names_settings(taken("nameserver = 10.0.0.8,10.0.0.9", "a", ""))
					    ->nameservers),
			    "<10.0.0.8><10.0.0.9>");
	assert_string_equal(
		joined(&php_site(site("a", "php = disable_functions=exec,system"))->ini),
		"<disable_functions=exec,system>");
}

/* Copied from a web page, they once became part of the value. */
static void typographic_quotes_quote(void **state)
{
	static const char *const cases[][2] = {
		{"php = date.timezone=“Europe/Berlin”", "<date.timezone=Europe/Berlin>"},
		{"php = „user_agent=a # b“ ‘from=c d’", "<user_agent=a # b><from=c d>"},
		{"php = «user_agent=a b»", "<user_agent=a b>"},
		{"php = user_agent=Anna’s", "<user_agent=Anna’s>"},
		{"php = \"user_agent=“a”\"", "<user_agent=“a”>"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_string_equal(joined(&php_site(site("a", cases[i][0]))->ini), cases[i][1]);
	refused("a", "php = user_agent=“a", "expected a closing quote");
}

static void host_names_are_what_browsers_send(void **state)
{
	static const char *const cases[][2] = {
		{"names = Shop.Example.", "<shop.example>"},
		{"names = München.example MÜLLER.example",
		 "<xn--mnchen-3ya.example><xn--mller-kva.example>"},
		{"names = *.straße.example", "<*.xn--strae-oqa.example>"},
		{"names = ŁÓDŹ.example Пример.РФ",
		 "<xn--d-uga0v4h.example><xn--e1afmkfd.xn--p1ai>"},
		{"names = ไทย.example Άλφα.example", "<xn--o3cw4h.example><xn--hxak3a7b.example>"},
		/* An umlaut in two parts, as from a file name of macOS. */
		{"names = mu\xcc\x88nchen.example", "<xn--mnchen-3ya.example>"},
		/* libidn2 alone refuses these. Stored cluster files may have them. */
		{"names = ab--c.example xn--a.ü", "<ab--c.example><xn--a.xn--tda>"},
		{"names = ab--ü.example -ü-.example", "<xn--ab---3ra.example><xn-----xka.example>"},
		{"names = straße.1אב", "<xn--strae-oqa.xn--1-0hcd>"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_string_equal(joined(&web_site(site("a", cases[i][0]))->names), cases[i][1]);
	refused("a", "names = 😀.example", "write this one in its ASCII form");
	refused("a", "names = STRAẞE.example", "write this one in its ASCII form");
	refused("a", "names = ü_a.example", "expected a host name");
	refused("a", "names = ü＿a.example", "expected a host name");
	refused("a", "names = a.example..", "expected a host name");
	refused("a", "names = .", "expected a host name");
}

/* These names are directories on customers' disks: they must never change. */
static void a_section_gives_its_site_a_short_name(void **state)
{
	static const char *const cases[][2] = {
		{"Shop.Example", "shop.example"},
		{"München.example.", "xn--mnchen-3ya.example"},
		{"the-customers-own-shop.example.org", "the-customers-own-shop-31df5610"},
		{"The-Customers-Own-Shop.example.com", "the-customers-own-shop-cc34c333"},
		/* Earlier releases took these. */
		{"thirty-one-characters-1.example", "thirty-one-characters-1.example"},
		{"shop.example.", "shop.example."},
		{"a..b-", "a..b-"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		const struct cluster_share *share = site(cases[i][0], "");
		assert_string_equal(share->name, cases[i][1]);
		assert_int_equal(share->port, cluster_share_port(cases[i][1]));
	}
	assert_string_equal(site("shop.example.", "")->host, "shop.example");
	assert_string_equal(mail_site(site(cases[2][0], ""))->from,
			    "www@the-customers-own-shop.example.org");
	refused(cases[2][0], "[share b]\naddress = nfs\nnames = the-customers-own-shop.example.org",
		"expected each host name once");
	refused("a.example", "[share A.example]\naddress = nfs", "a second time");
	refused("a_b.example", "", "expected a host name");
	refused("a-name-that-is-longer-than-the-common-name-of-any-certificate.example", "",
		"at most 64");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sizes_have_the_units_of_a_price_list),
		cmocka_unit_test(yes_and_no_have_other_names),
		cmocka_unit_test(commas_part_the_words_of_a_list),
		cmocka_unit_test(typographic_quotes_quote),
		cmocka_unit_test(host_names_are_what_browsers_send),
		cmocka_unit_test(a_section_gives_its_site_a_short_name),
	};
	const int failed = cmocka_run_group_tests(tests, NULL, NULL);

	arena_free(&arena);
	return failed;
}
