/* The limits of a site's database: their defaults, and the verdicts that the system tests cannot
 * reach quickly. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "services/php/php-cgi/feature.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/limits/limits.h"
#include "services/storage/quota/feature.h"

#define GIB (1024 * MIB)

static struct cluster cluster = {.node_count = 3,
				 .node = {{.role = "php"}, {.role = "php"}, {.role = "data"}}};
static struct server_view view;

static void a_site_without_keys_has_limits(void **state)
{
	(void)state;
	struct cluster_share share = {0};

	assert_int_equal(limits_of(&cluster, &share, 100 * GIB, GIB).size_bytes, GIB);
	assert_int_equal(limits_of(&cluster, &share, 256 * MIB, GIB).size_bytes, 32 * MIB);
	assert_int_equal(limits_of(&cluster, &share, GIB, 8 * GIB).memory_bytes, GIB);
	quota_site(&share)->bytes = 5 * GIB;
	assert_int_equal(limits_of(&cluster, &share, 100 * GIB, GIB).size_bytes, 5 * GIB);
	/* Each of its workers can connect, as before there was a limit. */
	php_site(&share)->workers = 64;
	assert_int_equal(limits_of(&cluster, &share, GIB, GIB).connections, 138);
	/* More php nodes give it no more of the server. */
	static struct cluster large;
	while (large.node_count < 8)
		large.node[large.node_count++] = cluster.node[0];
	php_site(&share)->workers = 8;
	assert_int_equal(limits_sockets(&cluster, &share), 101);
	assert_int_equal(limits_sockets(&large, &share), 31);
}

static struct watched_site *site_of(struct cluster_share *share)
{
	memset(&view, 0, sizeof(view));
	view.now_ms = 1;
	view.growth_when_low = 4 * MIB;
	view.site_count = 1;
	view.site[0].share = share;
	view.site[0].limits = limits_of(&cluster, share, 100 * GIB, GIB);
	return &view.site[0];
}

static unsigned privileges_at(uint64_t bytes)
{
	view.site[0].table_bytes = bytes;
	limits_judge(&view);
	return view.site[0].privileges;
}

/* ALTER TABLE can shrink a table, and it can grow one. */
static void alter_is_lost_at_twice_the_size(void **state)
{
	(void)state;
	struct cluster_share share = {0};

	site_of(&share);
	assert_int_equal(privileges_at(GIB), MAY_ALL);
	assert_int_equal(privileges_at(GIB + 1), MAY_ALTER | MAY_EVENT);
	assert_int_equal(privileges_at(2 * GIB + 1), 0);
}

static void a_takeover_returns_no_privilege_before_all_files_are_measured(void **state)
{
	(void)state;
	struct cluster_share share = {0};
	struct watched_site *site = site_of(&share);

	site->partial = true;
	assert_false(privileges_at(MIB) & MAY_GROW);
	/* Files that are found later are no growth. */
	view.disk = DISK_LOW;
	site->partial = false;
	assert_int_equal(privileges_at(GIB), MAY_ALL);
}

static void the_key_ends_the_allowance_of_an_old_database(void **state)
{
	(void)state;
	struct cluster_share share = {0};

	site_of(&share)->allowance = 6 * GIB;
	assert_int_equal(privileges_at(6 * GIB), MAY_ALL);
	assert_int_equal(privileges_at(6 * GIB + 1), MAY_ALTER | MAY_EVENT);
	database_site(&share)->limits.size_bytes = 4 * GIB;
	site_of(&share)->allowance = 6 * GIB;
	assert_int_equal(privileges_at(5 * GIB), MAY_ALTER | MAY_EVENT);
}

/* The limits of all sites together are larger than the disk. */
static void on_a_low_disk_only_a_growing_database_is_stopped(void **state)
{
	(void)state;
	struct cluster_share share = {0};

	site_of(&share);
	assert_int_equal(privileges_at(100 * MIB), MAY_ALL);
	view.disk = DISK_LOW;
	assert_int_equal(privileges_at(104 * MIB), MAY_ALL);
	assert_int_equal(privileges_at(105 * MIB), 0);
	view.disk = DISK_WELL;
	assert_int_equal(privileges_at(105 * MIB), MAY_ALL);
}

/* No undo record of any site can be purged while it is open. */
static void an_idle_transaction_has_a_time_limit_but_a_load_has_none(void **state)
{
	(void)state;
	struct cluster_share share = {0};
	database_site(&share)->limits.time_ms = 5000;
	const struct session open = {
		.site = site_of(&share), .in_transaction = true, .transaction_ms = 6000};

	view.session[0] = view.session[1] = open;
	view.session[1].local = true;
	view.session[2] = (struct session){.site = open.site, .statement_ms = 6000};
	view.session_count = 3;
	limits_judge(&view);
	assert_true(view.session[0].kill);
	assert_false(view.session[1].kill);
	assert_false(view.session[2].kill);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_site_without_keys_has_limits),
		cmocka_unit_test(alter_is_lost_at_twice_the_size),
		cmocka_unit_test(a_takeover_returns_no_privilege_before_all_files_are_measured),
		cmocka_unit_test(the_key_ends_the_allowance_of_an_old_database),
		cmocka_unit_test(on_a_low_disk_only_a_growing_database_is_stopped),
		cmocka_unit_test(an_idle_transaction_has_a_time_limit_but_a_load_has_none),
	};
	return cmocka_run_group_tests_name("limits of databases", tests, NULL, NULL);
}
