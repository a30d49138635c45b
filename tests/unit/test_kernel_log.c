/* Which kernel messages become events. Sites choose names that appear in such messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "services/node/kernel/allowance.h"

static const struct {
	const char *text;
	unsigned level;
	enum kmsg_fault fault;
} real[] = {
	{"WARNING: CPU: 0 PID: 7 at fs/inode.c:336 drop_nlink+0x2b/0x40", 4, KMSG_WARNING},
	{"WARNING: CPU: 127 PID: 7 at fs/inode.c:336 drop_nlink+0x2b/0x40", 4, KMSG_WARNING},
	{"BUG: kernel NULL pointer dereference, address: 0000000000000008", 1, KMSG_BUG},
	{"BUG: scheduling while atomic: nfsd/80/0x00000002", 3, KMSG_BUG},
	{"kernel BUG at fs/ocfs2/dlmglue.c:823!", 2, KMSG_BUG},
	{"Oops: general protection fault: 0000 [#1] PREEMPT SMP", 4, KMSG_BUG},
	{"watchdog: BUG: soft lockup - CPU#0 stuck for 26s! [dlm_recoverd:9]", 0, KMSG_STALL},
	{"rcu: INFO: rcu_preempt self-detected stall on CPU", 3, KMSG_STALL},
	{"rcu: INFO: rcu_preempt detected stalls on CPUs/tasks:", 3, KMSG_STALL},
	{"INFO: task nfsd:80 blocked for more than 120 seconds.", 3, KMSG_HUNG_TASK},
};

__attribute__((format(printf, 1, 2))) static enum kmsg_fault fault_of(const char *format, ...)
{
	char record[KMSG_BYTES];
	struct kmsg message;
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(record, sizeof(record), format, arguments);
	va_end(arguments);
	assert_true(kmsg_parse(record, &message));
	return kmsg_fault(&message);
}

static void test_a_record_is_parsed_or_refused(void **state)
{
	char good[] = "6,339,5140900,-,caller=T1;vda: a;b\n SUBSYSTEM=block\n";
	char bad[][16] = {"", "6", "6,1,2", "6,,2,-;a", "6,1,2,-\n;a"};
	struct kmsg message;

	(void)state;
	assert_true(kmsg_parse(good, &message));
	assert_int_equal(message.sequence, 339);
	assert_int_equal(message.uptime_us, 5140900);
	assert_string_equal(message.text, "vda: a;b");
	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		assert_false(kmsg_parse(bad[i], &message));
}

static void test_a_headline_counts_only_if_the_kernel_says_it(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(real) / sizeof(*real); i++) {
		const char *text = real[i].text;
		assert_int_equal(fault_of("%u,1,2,-;%s\n", real[i].level, text), real[i].fault);
		assert_false(fault_of("%u,1,2,-;%s\n", 8 + real[i].level, text));
		assert_false(fault_of("4,1,2,-;%.15s invoked oom-killer: order=0\n", text));
		assert_false(fault_of("6,1,2,-;%.15s[9]: segfault at 0 in %s\n", text, text));
		assert_false(fault_of("3,1,2,-;NFS: file \\x0a%s\n", text));
	}
}

static void test_a_flood_is_counted_and_hides_no_other_kind(void **state)
{
	struct allowance allowance = {0};
	unsigned events = 0;

	(void)state;
	assert_int_equal(allowance_left_ms(&allowance, 0), -1);
	for (uint64_t ms = 0; ms < 1000; ms++)
		events += allowance_take(&allowance, KMSG_HUNG_TASK, ms);
	assert_int_equal(events, 5);
	assert_int_equal(allowance.refused, 995);
	assert_true(allowance_take(&allowance, KMSG_BUG, 1000));
	assert_int_equal(allowance_left_ms(&allowance, ALLOWANCE_MS - 1), 1);
	assert_int_equal(allowance_left_ms(&allowance, ALLOWANCE_MS + 1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_record_is_parsed_or_refused),
		cmocka_unit_test(test_a_headline_counts_only_if_the_kernel_says_it),
		cmocka_unit_test(test_a_flood_is_counted_and_hides_no_other_kind),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
