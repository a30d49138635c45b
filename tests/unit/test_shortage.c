/* A few sites within their quotas filled the disk, and then no site could write. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/storage/quota/shortage.h"
#include "src/site/budget.h"
#include "src/site/site.h"
#include "src/site/staging.h"

#define MIB   (UINT64_C(1) << 20)
#define GIB   (UINT64_C(1) << 30)
#define SITES 300

struct world {
	struct disk disk;
	struct shortage shortage;
	struct usage usage[SITES]; /* with the quota */
	struct baseline baseline[SITES];
	uint64_t limit[SITES];
};

static void look(struct world *w)
{
	w->shortage = shortage_judge(w->shortage, &w->disk);
	for (size_t i = 0; i < SITES; i++) {
		shortage_note(w->shortage, &w->usage[i], &w->baseline[i]);
		w->limit[i] = shortage_limit(w->shortage, w->usage[i], &w->baseline[i]).bytes_limit;
	}
}

/* As the kernel decides it. */
static bool writes(struct world *w, size_t site, uint64_t bytes)
{
	if (bytes > w->disk.free_bytes ||
	    (w->limit[site] > 0 && w->usage[site].bytes + bytes > w->limit[site]))
		return false;
	w->usage[site].bytes += bytes;
	w->disk.free_bytes -= bytes;
	return true;
}

static bool is_stopped(const struct world *w, size_t site)
{
	return shortage_stops(w->shortage, &w->usage[site], &w->baseline[site]);
}

/* The first sites write so much between two looks. */
static void grow(struct world *w, size_t sites, uint64_t bytes)
{
	for (int round = 0; round < 2000; round++) {
		look(w);
		for (size_t i = 0; i < sites; i++)
			for (uint64_t done = 0; done < bytes && writes(w, i, MIB); done += MIB)
				;
	}
	look(w);
}

static void a_roomy_disk_leaves_the_quotas_alone(void **state)
{
	struct world w = {.disk = {20 * GIB, 100 * GIB}, .usage = {{.bytes_limit = 50 * GIB}}};

	(void)state;
	look(&w);
	assert_int_equal(w.limit[0], 50 * GIB);
	assert_int_equal(w.limit[1], 0);
}

static void the_sites_that_grow_stop_and_the_others_write(void **state)
{
	static const struct {
		size_t sites;
		uint64_t bytes;
	} cases[] = {{1, 20 * MIB}, {1, 5 * GIB}, {5, 500 * MIB}, {100, 10 * MIB}};

	(void)state;
	for (size_t c = 0; c < sizeof(cases) / sizeof(*cases); c++) {
		struct world w = {.disk = {30 * GIB, 100 * GIB}};
		w.usage[SITES - 1].bytes = 60 * GIB; /* large, but it does not grow */
		grow(&w, cases[c].sites, cases[c].bytes);
		assert_true(w.disk.free_bytes > 500 * MIB);
		for (size_t i = 0; i < SITES; i++)
			assert_int_equal(is_stopped(&w, i), i < cases[c].sites);
		assert_true(writes(&w, SITES - 1, 50 * MIB));
	}
}

static void the_faster_site_stops_first(void **state)
{
	struct world w = {.disk = {11 * GIB, 100 * GIB}};

	(void)state;
	for (look(&w); writes(&w, 0, 100 * MIB); look(&w))
		assert_true(writes(&w, 1, 10 * MIB));
	assert_true(is_stopped(&w, 0));
	assert_false(is_stopped(&w, 1));
}

static void a_site_returns_when_it_or_another_has_deleted_files(void **state)
{
	(void)state;
	for (int own = 0; own <= 1; own++) {
		struct world w = {.disk = {11 * GIB, 100 * GIB}};
		grow(&w, 1, 100 * MIB);
		assert_false(writes(&w, 0, MIB));
		w.usage[0].bytes -= own ? 500 * MIB : 0;
		w.disk.free_bytes += own ? 500 * MIB : 4 * GIB;
		look(&w);
		assert_false(is_stopped(&w, 0));
		assert_true(writes(&w, 0, 100 * MIB));
	}
}

static void a_smaller_quota_still_holds_and_empty_files_count(void **state)
{
	const struct shortage low =
		shortage_judge((struct shortage){0}, &(struct disk){8 * GIB, 100 * GIB});
	const struct baseline from = {true, 0, 10};
	const struct usage limited =
		shortage_limit(low, (struct usage){.bytes_limit = MIB, .files_limit = 128}, &from);

	(void)state;
	assert_int_equal(limited.bytes_limit, MIB);
	assert_int_equal(limited.files_limit, 128);
	assert_int_equal(shortage_limit(low, (struct usage){0}, &from).files_limit, 10 + 131072);
	assert_true(shortage_stops(low, &(struct usage){.files = 131082}, &from));
}

static void a_disk_that_cannot_be_measured_lifts_no_limit(void **state)
{
	(void)state;
	assert_true(shortage_judge((struct shortage){true, GIB}, &(struct disk){0}).low);
}

static void logs_and_dumps_give_way_first(void **state)
{
	(void)state;
	assert_int_equal(budget_bytes(100 * GIB, 50 * GIB), 2 * GIB);
	assert_int_equal(budget_bytes(100 * GIB, 10 * GIB), GIB);
	assert_int_equal(budget_bytes(100 * GIB, 0), 16 * MIB);
}

/* A restore maps the uids below 200000. */
static void each_site_has_a_budget_user_that_is_nothing_else(void **state)
{
	(void)state;
	for (uid_t user = SHARE_USER_DEFAULT; user <= SITE_USER_MAX; user++) {
		assert_true(budget_user(user) > budget_user(user - 1));
		assert_in_range(budget_user(user), 65536, 199999);
		assert_true(budget_is_user(budget_user(user)));
		assert_false(budget_is_user(user) || budget_is_user(staging_user(user)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_roomy_disk_leaves_the_quotas_alone),
		cmocka_unit_test(the_sites_that_grow_stop_and_the_others_write),
		cmocka_unit_test(the_faster_site_stops_first),
		cmocka_unit_test(a_site_returns_when_it_or_another_has_deleted_files),
		cmocka_unit_test(a_smaller_quota_still_holds_and_empty_files_count),
		cmocka_unit_test(a_disk_that_cannot_be_measured_lifts_no_limit),
		cmocka_unit_test(logs_and_dumps_give_way_first),
		cmocka_unit_test(each_site_has_a_budget_user_that_is_nothing_else),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
