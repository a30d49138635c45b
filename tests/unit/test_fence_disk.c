/* A disk that hangs, as the kernel's counts of it show. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/storage/drbd/fence_disk.h"

static void counts_of_the_kernel_are_read(void **state)
{
	(void)state;
	struct disk_counts counts;

	assert_true(disk_counts_read(&counts, " 10 1 2 3 20 4 5 6 7 800 900 30 8 9 11 40 12\n"));
	assert_int_equal(counts.done, 60); /* the 40 flushes are among the writes */
	assert_int_equal(counts.waiting, 7);
	assert_int_equal(counts.active_ms, 800);
	assert_int_equal(counts.taken_ms, 900);
	/* As long ago: no discards, no flushes. */
	assert_true(disk_counts_read(&counts, "10 1 2 3 20 4 5 6 0 800 900\n"));
	assert_int_equal(counts.done, 30);
	assert_false(disk_counts_read(&counts, ""));
}

static void only_requests_that_wait_make_a_silence(void **state)
{
	(void)state;
	struct disk_silence silence = {0};
	struct disk_counts counts = {.done = 5, .active_ms = 100};

	disk_silence_look(&silence, &counts, 10000, 1000);
	assert_int_equal(disk_silence_next_ms(&silence, 1000), 10000 + DISK_LOOK_MS);
	assert_int_equal(disk_silence_next_ms(&silence, 6000), 10500); /* an idle node sleeps */
	disk_silence_look(&silence, &counts, 20000, 1000);
	assert_int_equal(silence.silent_ms, 0); /* nobody asked for anything */
	/* Of the last second it was asked for 300 ms. */
	counts = (struct disk_counts){.done = 5, .waiting = 2, .active_ms = 400};
	disk_silence_look(&silence, &counts, 21000, 1000);
	assert_int_equal(silence.silent_ms, 300);
	assert_int_equal(disk_silence_next_ms(&silence, 1000), 21000 + DISK_LOOK_MS);
	disk_silence_look(&silence, &counts, 21600, 1000);
	assert_int_equal(silence.silent_ms, 900);
	assert_int_equal(disk_silence_next_ms(&silence, 1000), 21700); /* just in time */
	/* A stall of 3 s was over, and its node gave way before the next look. */
	struct disk_silence hung = silence;
	disk_silence_look(&hung, &counts, 21700, 1000);
	assert_int_equal(disk_silence_next_ms(&hung, 3100), 21700 + DISK_SILENT_MS);
	/* Slow, but it works. */
	counts.done++;
	disk_silence_look(&silence, &counts, 21700, 1000);
	assert_int_equal(silence.silent_ms, 0);
}

/* One request in three seconds, while others wait. */
static void a_disk_that_does_hardly_anything_is_as_silent(void **state)
{
	(void)state;
	struct disk_silence silence = {0};
	struct disk_counts counts = {.done = 5, .waiting = 3, .active_ms = 100};

	disk_silence_look(&silence, &counts, 10000, 1000);
	disk_silence_look(&silence, &counts, 12000, 1000);
	counts.done++;
	disk_silence_look(&silence, &counts, 12250, 1000);
	assert_int_equal(silence.silent_ms, 2250);
	for (unsigned i = 1; i <= 4; i++) {
		disk_silence_look(&silence, &counts, 13000 + i, 1000);
		assert_true(silence.silent_ms >= 1000);
	}
	counts.waiting = 100;
	disk_silence_look(&silence, &counts, 13500, 1000);
	for (unsigned i = 0; i < DISK_ANSWERS; i++) {
		assert_true(silence.silent_ms >= 1000);
		counts.done++;
		disk_silence_look(&silence, &counts, 14000 + 100 * i, 1000);
	}
	assert_int_equal(silence.silent_ms, 0);
}

/* Else a stall would seem to last a second longer than it did, where there is always something to
 * do. */
static void a_disk_that_has_caught_up_is_well_also_if_more_is_asked_of_it(void **state)
{
	(void)state;
	struct disk_silence silence = {0};
	struct disk_counts counts = {.done = 5, .waiting = 3, .active_ms = 100};

	disk_silence_look(&silence, &counts, 10000, 1000);
	counts.waiting = 8;
	disk_silence_look(&silence, &counts, 12900, 1000);
	counts.done += 7;
	disk_silence_look(&silence, &counts, 13000, 1000);
	assert_true(silence.silent_ms >= 3000);
	counts.done++;
	disk_silence_look(&silence, &counts, 13010, 1000);
	assert_int_equal(silence.silent_ms, 0);
}

static void a_disk_that_takes_long_is_slow_until_it_is_well_for_a_while(void **state)
{
	(void)state;
	struct disk_pace pace = {0};
	struct disk_counts counts = {.done = 1000, .taken_ms = 900000}; /* long ago */

	disk_pace_look(&pace, &counts, 50000);
	assert_int_equal(pace.slow_ms, 0);
	counts.done += 10;
	counts.taken_ms += 10 * 400;
	disk_pace_look(&pace, &counts, 50000 + DISK_PACE_MS - 1);
	assert_int_equal(pace.slow_ms, 0);
	disk_pace_look(&pace, &counts, 50000 + DISK_PACE_MS);
	assert_int_equal(pace.slow_ms, 400);
	counts.done += 10;
	counts.taken_ms += 10 * 200; /* not yet good */
	disk_pace_look(&pace, &counts, 50000 + 2 * DISK_PACE_MS);
	assert_int_equal(pace.slow_ms, 200);
	disk_pace_look(&pace, &counts, 50000 + 3 * DISK_PACE_MS); /* nobody asks for anything */
	assert_int_equal(pace.slow_ms, 0);
}

/* `done` more requests in each of `turns` turns, in which nothing else changes. */
static bool works(struct disk_crawl *crawl, struct disk_counts *counts, uint64_t *now_ms,
		  unsigned turns, uint64_t done)
{
	bool crawls = false;

	for (unsigned i = 0; i < turns * DISK_CRAWL_MS / DISK_LOOK_MS; i++) {
		counts->done += i % (DISK_CRAWL_MS / DISK_LOOK_MS) == 0 ? done : 0;
		counts->active_ms += counts->waiting ? DISK_LOOK_MS : 0;
		*now_ms += DISK_LOOK_MS;
		crawls = disk_crawl_look(crawl, counts, *now_ms);
	}
	return crawls;
}

/* Four requests a second, where a page that writes takes some ten. */
static void a_disk_that_hardly_works_crawls(void **state)
{
	(void)state;
	struct disk_crawl crawl = {0};
	struct disk_counts counts = {.done = 1000, .waiting = 3};
	uint64_t now_ms = 10000;

	disk_crawl_look(&crawl, &counts, now_ms);
	assert_false(works(&crawl, &counts, &now_ms, DISK_CRAWLS - 1, 2));
	/* A look falls between an answer and the next request. */
	counts.waiting = 0;
	disk_crawl_look(&crawl, &counts, now_ms += 20);
	counts.waiting = 1;
	assert_true(works(&crawl, &counts, &now_ms, 1, 2));
	/* Thirty a second are slow, and no more. */
	assert_false(works(&crawl, &counts, &now_ms, 1, 15));
	assert_false(works(&crawl, &counts, &now_ms, 20, 15));
}

/* The turn in which it fell sick was lost for the work done before, and pages waited for that too. */
static void it_takes_as_long_to_notice_whenever_it_begins(void **state)
{
	(void)state;
	for (unsigned well = 1; well <= 2 * DISK_CRAWL_MS / DISK_LOOK_MS; well++) {
		struct disk_crawl crawl = {0};
		struct disk_counts counts = {.done = 1000, .waiting = 3};
		uint64_t now_ms = 10000;

		for (unsigned i = 0; i < well; i++) {
			counts.done += 50;
			counts.active_ms += DISK_LOOK_MS;
			disk_crawl_look(&crawl, &counts, now_ms += DISK_LOOK_MS);
		}
		assert_false(works(&crawl, &counts, &now_ms, DISK_CRAWLS - 1, 2));
		assert_true(works(&crawl, &counts, &now_ms, 1, 2));
	}
}

/* A stall of 3 s in the middle of much work, and a site that hardly writes anything. */
static void a_disk_that_stalls_or_has_nothing_to_do_does_not(void **state)
{
	(void)state;
	struct disk_crawl crawl = {0};
	struct disk_counts counts = {.done = 1000, .waiting = 3};
	uint64_t now_ms = 10000;

	disk_crawl_look(&crawl, &counts, now_ms);
	works(&crawl, &counts, &now_ms, 3, 500);
	assert_false(works(&crawl, &counts, &now_ms, 1, 3));
	assert_false(works(&crawl, &counts, &now_ms, 6, 0));
	assert_false(works(&crawl, &counts, &now_ms, 1, 3));
	works(&crawl, &counts, &now_ms, 1, 500);
	for (unsigned i = 0; i < 100; i++) {
		counts.waiting = i % 3 == 0;
		assert_false(works(&crawl, &counts, &now_ms, 1, 1));
		counts.waiting = 0;
		disk_crawl_look(&crawl, &counts, now_ms);
	}
}

/* A rented disk has bad seconds. It gets as much patience as one that does nothing at all. */
static void a_disk_may_crawl_as_long_as_it_may_be_silent(void **)
{
	struct disk_crawl crawl = {.patience_ms = 6000};
	struct disk_counts counts = {.done = 1000, .waiting = 3};
	uint64_t now_ms = 10000;

	disk_crawl_look(&crawl, &counts, now_ms);
	assert_false(works(&crawl, &counts, &now_ms, 6000 / DISK_CRAWL_MS - 1, 2));
	assert_true(works(&crawl, &counts, &now_ms, 1, 2));
}

/* On a starved host, a new cluster gave up a healthy disk while it installed its database. */
static void a_starved_processor_is_no_slow_disk(void **)
{
	struct disk_crawl crawl = {0};
	struct disk_counts counts = {.done = 1000, .waiting = 1};
	uint64_t now_ms = 10000;

	for (unsigned i = 0; i < 100; i++) {
		counts.done++;
		counts.active_ms += DISK_LOOK_MS + 60;
		crawl.late_ms += 60;
		assert_false(disk_crawl_look(&crawl, &counts, now_ms += DISK_LOOK_MS + 60));
	}
	assert_true(works(&crawl, &counts, &now_ms, DISK_CRAWLS + 1, 2));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(counts_of_the_kernel_are_read),
		cmocka_unit_test(only_requests_that_wait_make_a_silence),
		cmocka_unit_test(a_disk_that_does_hardly_anything_is_as_silent),
		cmocka_unit_test(a_disk_that_has_caught_up_is_well_also_if_more_is_asked_of_it),
		cmocka_unit_test(a_disk_that_takes_long_is_slow_until_it_is_well_for_a_while),
		cmocka_unit_test(a_disk_that_hardly_works_crawls),
		cmocka_unit_test(it_takes_as_long_to_notice_whenever_it_begins),
		cmocka_unit_test(a_disk_that_stalls_or_has_nothing_to_do_does_not),
		cmocka_unit_test(a_disk_may_crawl_as_long_as_it_may_be_silent),
		cmocka_unit_test(a_starved_processor_is_no_slow_disk),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
