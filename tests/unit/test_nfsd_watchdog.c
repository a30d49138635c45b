/* When a data node's NFS server counts as stuck, and when it is only busy or waits for its disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "services/nfs/nfsd/stall.h"
#include "services/storage/drbd/proc.h"
#include "src/site/serving.h"

#define LIMIT 20

static struct stall_threads now, before;

static int forget(void **state)
{
	(void)state;
	now.count = 0;
	return 0;
}

static void add(const char *name, int pid, char state, unsigned switches)
{
	char status[256];

	snprintf(status, sizeof(status),
		 "Name:\t%s\nUmask:\t0000\nState:\t%c (some)\nPPid:\t2\n"
		 "voluntary_ctxt_switches:\t%u\nnonvoluntary_ctxt_switches:\t3\n",
		 name, state, switches);
	stall_add_thread(&now, pid, status);
}

/* `states` has a letter for each thread: D stalls, S is idle, b is in D but runs in between. */
static enum stall_verdict sample(const char *states, unsigned times, bool disk_idle)
{
	static unsigned clock;

	while (times-- > 0) {
		before = now;
		now.count = 0;
		clock++;
		for (int i = 0; states[i]; i++)
			add("nfsd", 100 + i, states[i] == 'S' ? 'S' : 'D',
			    states[i] == 'b' ? clock : 0);
		stall_advance(&now, &before, disk_idle);
	}
	return stall_judge(&now, LIMIT);
}

static void one_of_two_servers_is_stuck_at_the_limit_and_suspected_before(void **state)
{
	static const char states[] = "DDDDDDDDSSSSbbbb";
	(void)state;

	assert_int_equal(SERVING_THREADS, 8);
	assert_int_equal(sample(states, LIMIT / 2, true), STALL_NONE);
	assert_int_equal(sample(states, LIMIT / 2, true), STALL_SUSPECTED);
	assert_int_equal(sample(states, 1, true), STALL_STUCK);
}

static void the_last_threads_of_a_stopping_server_are_all_of_it(void **state)
{
	(void)state;
	assert_int_equal(sample("DD", LIMIT + 1, true), STALL_STUCK);
}

static void some_threads_get_more_time(void **state)
{
	(void)state;
	assert_int_equal(sample("DDDDDDDb", STALL_LONE_FACTOR * LIMIT, true), STALL_SUSPECTED);
	assert_int_equal(sample("DDDDDDDb", 1, true), STALL_STUCK);
}

static void busy_idle_and_absent_servers_are_not_stuck(void **state)
{
	(void)state;
	assert_int_equal(sample("bbbbbbbb", 100 * LIMIT, true), STALL_NONE);
	assert_int_equal(sample("SSSSSSSS", 100 * LIMIT, true), STALL_NONE);
	assert_int_equal(sample("", 100 * LIMIT, true), STALL_NONE);
}

static void waiting_for_the_disk_neither_counts_nor_excuses(void **state)
{
	(void)state;
	assert_int_equal(sample("DDDDDDDD", 100 * LIMIT, false), STALL_NONE);
	assert_int_equal(sample("DDDDDDDD", LIMIT - 1, true), STALL_SUSPECTED);
	assert_int_equal(sample("DDDDDDDD", 1, false), STALL_SUSPECTED);
	assert_int_equal(sample("DDDDDDDD", 1, true), STALL_STUCK);
}

static void threads_that_run_once_begin_again(void **state)
{
	(void)state;
	assert_int_equal(sample("DDDDDDDD", LIMIT, true), STALL_SUSPECTED);
	assert_int_equal(sample("bbbbbbbb", 1, true), STALL_NONE);
}

static void other_threads_and_vanished_ones_are_left_out(void **state)
{
	(void)state;
	add("nfsd4_callbacks", 1, 'D', 0);
	add("jbd2/drbd0-21", 2, 'D', 0);
	stall_add_thread(&now, 3, "");
	stall_add_thread(&now, 4, "Name:\tnfsd\nState:\tD (disk sleep)\n");
	assert_int_equal(now.count, 0);
}

static void a_thread_spins_while_it_runs_in_one_export_without_sleep(void **state)
{
	(void)state;
	for (unsigned i = 0; i <= LIMIT; i++) {
		before = now;
		now.count = 0;
		add("nfsd/7", 1, 'R', 0);
		add("nfsd", 2, 'R', i);
		add("nfsd", 3, 'R', 0);
		now.thread[2].export = i % 2;
		stall_advance(&now, &before, true);
	}
	assert_int_equal(now.thread[0].spins, LIMIT);
	assert_int_equal(now.thread[1].spins + now.thread[2].spins, 0);
	assert_int_equal(stall_judge(&now, LIMIT), STALL_NONE);
}

static bool is_idle(const char *flags, const char *open)
{
	char text[512];

	snprintf(text, sizeof(text),
		 "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 0 \n"
		 " 0: cs:Connected ro:Primary/Primary ds:UpToDate/UpToDate %s\n"
		 "    ns:5 nr:6 dw:7 dr:8 al:1 bm:0 %s ep:1 wo:f oos:0\n",
		 flags, open);
	return drbd_proc_is_idle(text);
}

static void the_disk_is_idle_only_if_drbd_says_so(void **state)
{
	(void)state;
	assert_true(is_idle("C r-----", "lo:0 pe:0 ua:0 ap:0"));
	assert_true(is_idle("  r-----", "lo:0 pe:0 ua:0 ap:0"));
	assert_false(is_idle("C s-----", "lo:0 pe:0 ua:0 ap:0"));
	assert_false(is_idle("C r-----", "lo:2 pe:0 ua:0 ap:0"));
	assert_false(is_idle("C r-----", "lo:0 pe:2 ua:0 ap:0"));
	assert_false(is_idle("C r-----", "lo:0 pe:0 ua:2 ap:0"));
	assert_false(is_idle("C r-----", "lo:0 pe:0 ua:0 ap:2"));
	assert_false(is_idle("C r-----", ""));
	assert_false(drbd_proc_is_idle("version: 8.4.11\n 0: cs:Unconfigured\n"));
	assert_false(drbd_proc_is_idle(""));
}

#define TEST(name) cmocka_unit_test_setup(name, forget)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(one_of_two_servers_is_stuck_at_the_limit_and_suspected_before),
		TEST(the_last_threads_of_a_stopping_server_are_all_of_it),
		TEST(some_threads_get_more_time),
		TEST(busy_idle_and_absent_servers_are_not_stuck),
		TEST(waiting_for_the_disk_neither_counts_nor_excuses),
		TEST(threads_that_run_once_begin_again),
		TEST(other_threads_and_vanished_ones_are_left_out),
		TEST(a_thread_spins_while_it_runs_in_one_export_without_sleep),
		TEST(the_disk_is_idle_only_if_drbd_says_so),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
