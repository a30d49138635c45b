/*
 * Whose request has crashed or hung the kernel. The threads that wait behind the culprit belong to
 * other sites, and must never be blamed. tests/vm/test_fatal_requests.py has a real kernel's lines.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "services/nfs/nfsd/culprit.h"

#define OOPS	     "Oops: invalid opcode: 0000 [#1] PREEMPT SMP NOPTI\n"
#define PANIC	     "Kernel panic - not syncing: why\n"
#define CPU(name)    "CPU: 1 UID: 0 PID: 412 Comm: " name " Tainted: G           OE      6.12.124\n"
#define TRACE(lines) "Call Trace:\n <TASK>\n" lines " kthread+0xcf/0x100\n </TASK>\n"
#define IN(function) " " function "+0x1a/0x2b0 [ocfs2]\n"
#define TASK(name, lines) "task:" name "    state:D stack:0     pid:412   ppid:2\n" TRACE(lines)

#define SLEEPS	    IN("schedule_timeout") IN("ocfs2_setattr")
#define OWN_LOCK    IN("rwsem_down_write_slowpath") IN("ocfs2_file_write_iter")
#define SHARED_LOCK IN("__mutex_lock.constprop.0") IN("lock_rename")
#define JOURNAL	    IN("wait_transaction_locked") IN("start_this_handle")
#define PEER	    IN("wait_for_completion") IN("__ocfs2_cluster_lock.isra.0")
#define DISK	    IN("io_schedule") IN("bit_wait_io") IN("__wait_on_buffer")

static struct blocked_tasks tasks;

static uint32_t crash(const char *log)
{
	struct crash_report report = {0};
	char text[4096], *next = text;

	snprintf(text, sizeof(text), "%s", log);
	while (next)
		culprit_read_crash(&report, strsep(&next, "\n"));
	return culprit_of_crash(&report);
}

static uint32_t hang(const char *log)
{
	char text[4096], *next = text;

	memset(&tasks, 0, sizeof(tasks));
	snprintf(text, sizeof(text), "%s", log);
	while (next)
		culprit_read_blocked(&tasks, strsep(&next, "\n"));
	for (size_t i = 0; i < tasks.count; i++)
		tasks.task[i].stalled = true;
	return culprit_of_hang(&tasks);
}

static void a_crash_belongs_to_the_export_of_its_thread(void **state)
{
	(void)state;
	assert_int_equal(crash(OOPS CPU("nfsd/2147483647") TRACE(IN("ocfs2_setattr"))), 2147483647);
	assert_int_equal(crash(PANIC CPU("nfsd/7") TRACE(" ? drbd_submit_bio+0x1/0x2\n")), 7);
	assert_int_equal(crash(OOPS CPU("nfsd") TRACE("")), 0);
	assert_int_equal(crash(OOPS CPU("restic") TRACE("") CPU("nfsd/7") TRACE("")), 0);
	assert_int_equal(crash("WARNING: CPU: 0 PID: 4 at x\n" CPU("nfsd/7") TRACE("")), 0);
	assert_int_equal(crash(OOPS CPU("nfsd/7")), 0);
}

static void a_thread_is_not_blamed_for_the_work_of_others(void **state)
{
	(void)state;
	assert_int_equal(crash(OOPS CPU("nfsd/7") " <IRQ>\n </IRQ>\n" TRACE("")), 0);
	assert_int_equal(crash(OOPS CPU("nfsd/7") TRACE(IN("evict") IN("try_to_free_pages"))), 0);
	assert_int_equal(crash(OOPS CPU("nfsd/7") TRACE(IN("drbd_submit_bio"))), 0);
	assert_int_equal(crash(PANIC CPU("nfsd/7") TRACE(IN("__ocfs2_abort"))), 0);
	assert_int_equal(hang(TASK("nfsd/7", SLEEPS IN("try_to_free_pages"))), 0);
}

/* The kernel prints the names of files, and in its dump their newlines begin new lines. */
static void a_report_in_a_file_name_blames_nobody(void **state)
{
	(void)state;
#define FORGED OOPS CPU("nfsd/8") TRACE("")
	assert_int_equal(crash(FORGED PANIC CPU("nfsd/7") TRACE("")), 7);
	assert_int_equal(crash(FORGED PANIC), 0);
	assert_int_equal(crash("name " FORGED), 0);
}

static void a_hang_belongs_to_the_thread_that_waits_for_nobody(void **state)
{
	(void)state;
	assert_int_equal(hang(TASK("nfsd/8", SHARED_LOCK) TASK("nfsd/8", OWN_LOCK) TASK(
				 "nfsd/9", JOURNAL) TASK("nfsd/7", SLEEPS) TASK("nfsd/7", JOURNAL)
				      TASK("nfsd/9", PEER) TASK("restic", OWN_LOCK)),
			 7);
	assert_int_equal(hang(TASK("nfsd/7", SLEEPS) TASK("nfsd/8", SLEEPS)), 0);
	assert_int_equal(hang(TASK("nfsd/7", SLEEPS) TASK("kworker/0:1", SLEEPS)), 0);
	assert_int_equal(hang(TASK("restic", SLEEPS) TASK("nfsd/8", OWN_LOCK)), 0);
	assert_int_equal(hang(""), 0);
}

static void a_deadlock_belongs_to_a_site_that_is_alone_in_it(void **state)
{
	(void)state;
	assert_int_equal(hang(TASK("nfsd/7", OWN_LOCK) TASK("nfsd/7", OWN_LOCK)), 7);
	assert_int_equal(hang(TASK("nfsd/7", OWN_LOCK) TASK("nfsd/8", OWN_LOCK)), 0);
	assert_int_equal(hang(TASK("nfsd/7", OWN_LOCK) TASK("restic", OWN_LOCK)), 0);
}

/* The only busy site of a quiet night. */
static void a_site_that_waits_for_what_all_share_is_not_blamed(void **state)
{
	(void)state;
	assert_int_equal(hang(TASK("nfsd/8", SHARED_LOCK)), 0);
	assert_int_equal(hang(TASK("nfsd/8", JOURNAL) TASK("nfsd/8", OWN_LOCK)), 0);
	assert_int_equal(hang(TASK("nfsd/8", PEER)), 0);
	assert_int_equal(hang(TASK("nfsd/8", DISK)), 0);
	assert_int_equal(hang(TASK("nfsd/8", DISK) TASK("nfsd/8", IN("nfsd4_close"))), 0);
}

static void a_spinning_thread_is_the_cause_and_a_passing_wait_is_none(void **state)
{
	(void)state;
	hang(TASK("nfsd/8", OWN_LOCK) TASK("nfsd/9", SLEEPS));
	tasks.task[1].stalled = false;
	assert_int_equal(culprit_of_hang(&tasks), 8);
	culprit_add_spinning(&tasks, 7);
	assert_int_equal(culprit_of_hang(&tasks), 7);
	culprit_add_spinning(&tasks, 0);
	assert_int_equal(culprit_of_hang(&tasks), 0);
}

static void an_incomplete_list_blames_nobody(void **state)
{
	(void)state;
	assert_int_equal(hang("task:nfsd/7 state:D stack:0 pid:412\nCall Trace:\n <TASK>\n"), 0);
	hang("");
	for (size_t i = 0; i < BLOCKED_TASKS_MAX; i++)
		culprit_add_spinning(&tasks, 7);
	assert_int_equal(culprit_of_hang(&tasks), 7);
	culprit_add_spinning(&tasks, 8);
	assert_int_equal(culprit_of_hang(&tasks), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_crash_belongs_to_the_export_of_its_thread),
		cmocka_unit_test(a_thread_is_not_blamed_for_the_work_of_others),
		cmocka_unit_test(a_report_in_a_file_name_blames_nobody),
		cmocka_unit_test(a_hang_belongs_to_the_thread_that_waits_for_nobody),
		cmocka_unit_test(a_deadlock_belongs_to_a_site_that_is_alone_in_it),
		cmocka_unit_test(a_site_that_waits_for_what_all_share_is_not_blamed),
		cmocka_unit_test(a_spinning_thread_is_the_cause_and_a_passing_wait_is_none),
		cmocka_unit_test(an_incomplete_list_blames_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
