/* What of the cluster file becomes a pattern in lighttpd's configuration: nothing gets out of its
 * quotes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "services/web/lighttpd/site.h"
#include "src/clusterfile/parse.h"

#define CLUSTER                                                                                    \
	"cluster = demo\nvoters = data1\n[node data1]\nrole = data\naddress = 10.0.0.1/24\nkey = " \
	"none\ndisk = /dev/vdb\n[address nfs]\naddress = 10.0.0.2/24\nrole = data\nprefer = "      \
	"data1\n"
#define SHARE(name) "[share " name "]\naddress = nfs\n"

static struct arena arena;

static const struct cluster *parse(const char *text)
{
	static struct config_report report;

	memset(&report, 0, sizeof(report));
	arena_free(&arena);
	const struct cluster *cluster = cluster_parse(&arena, "c", text, strlen(text), &report);
	if (!cluster)
		fail_msg("%s", report.finding[0]);
	return cluster;
}

static void a_host_name_belongs_to_one_site(void **state)
{
	(void)state;
	const struct cluster *cluster = parse(CLUSTER SHARE("first.example") SHARE(
		"a.example") "names = *.b.example x.org\n"
			     "redirect = old.org a.example\n" SHARE("www.a.example") SHARE(
				     "b.example") "names = shop.b.example deep.shop.b.example\n");
	static const char *const expected[] = {
		".*",
		/* Not www.a.example, nor what b.example has itself, said or not. */
		"\\Qa.example\\E|(?!\\Qwww.b.example\\E(?::|$))(?!\\Qshop.b.example\\E(?::|$))"
		"[^.:]+\\Q.b.example\\E|\\Qx.org\\E|\\Qold.org\\E",
		"\\Qwww.a.example\\E|\\Qwww.www.a.example\\E",
		"\\Qb.example\\E|\\Qwww.b.example\\E|\\Qshop.b.example\\E|\\Qdeep.shop.b."
		"example\\E",
	};
	for (size_t i = 0; i < 4; i++)
		assert_string_equal(site_hosts(&arena, cluster, &cluster->share[i]), expected[i]);
}

static void a_password_is_for_a_path_and_all_below(void **state)
{
	(void)state;
	const struct cluster_share *a =
		parse(CLUSTER SHARE("a") "password = / /.htpasswd\npassword = /a.b /c/.users\n")
			->share;

	assert_string_equal(
		site_password(&arena, a, 2),
		"\"1\" { "
		"auth.backend.htpasswd.userfile = var.passwords + \"a:c:.users\" auth.require = ( "
		"\"\" => ( \"method\" => \"basic\", \"realm\" => \"/a.b\", \"require\" => "
		"\"valid-user\" ) ) }");
}

static int cleanup(void **state)
{
	(void)state;
	arena_free(&arena);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_host_name_belongs_to_one_site),
		cmocka_unit_test(a_password_is_for_a_path_and_all_below),
	};
	return cmocka_run_group_tests_name("sites of lighttpd", tests, NULL, cleanup);
}
