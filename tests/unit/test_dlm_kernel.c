/* Kernel events, as the socket delivers them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "skip.h"

#include <sched.h>

#include "services/storage/dlm/kernel.c"

static void test_events(void **state)
{
	static const struct {
		int line;
		const char *text;
		size_t bytes;
		bool found, online;
	} rows[] = {
#define ROW(text, found, online) {__LINE__, text, sizeof(text), found, online}
		ROW("online@/kernel/dlm/DD33\0ACTION=online\0LOCKSPACE=DD33", true, true),
		ROW("offline@/kernel/dlm/DD33\0ACTION=offline", true, false),
		ROW("add@/kernel/dlm/DD33\0ACTION=add", false, false),
		ROW("online@/kernel/dlm/", false, false),
		ROW("online@/kernel/dlm/../x", false, false),
		ROW("online@/kernel/dlm/"
		    "0123456789012345678901234567890123456789012345678901234567890123456789",
		    false, false),
		ROW("online@/devices/cpu", false, false),
		ROW("", false, false),
		{__LINE__, "online@/kernel/dlm/DD33", 23, false, false}, /* no end */
	};
	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		bool online = false;
		char name[WIRE_LOCKSPACE_BYTES] = "";
		bool found = parse_event(rows[i].text, rows[i].bytes, &online, name, sizeof(name));
		if (found != rows[i].found ||
		    (found && (online != rows[i].online || strcmp(name, "DD33") != 0)))
			fail_msg("line %d: %d %d %s", rows[i].line, found, online, name);
	}
}

static void say(int fd, const char *text)
{
	const struct sockaddr_nl group = {.nl_family = AF_NETLINK, .nl_groups = 1};

	assert_int_equal(sendto(fd, text, strlen(text) + 1, 0, (const struct sockaddr *)&group,
				sizeof(group)),
			 strlen(text) + 1);
}

/* A flood of events of other kinds crowded out the one of a lockspace, and its mount waited for
 * ever. Whoever is root may say what the kernel says, in a network of his own. */
static void test_flood(void **state)
{
	char other[1000], text[100];
	(void)state;

	if (unshare(CLONE_NEWNET) < 0)
		skip_because("needs a network namespace");
	const int fd = kernel_event_open();
	const int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_KOBJECT_UEVENT);
	memset(other, 'x', sizeof(other));
	other[sizeof(other) - 1] = '\0';
	memcpy(other, "online@/devices/cpu/", 20);
	for (int i = 0; i < 10000; i++)
		say(kernel, other);
	say(kernel, "change@/devices/virtual/block/drbd0");
	say(kernel, "online@/kernel/dlm/DD33");
	say(kernel, "offline@/kernel/dlm/DD33");
	assert_int_equal(recv(fd, text, sizeof(text), 0), 24);
	assert_string_equal(text, "online@/kernel/dlm/DD33");
	assert_int_equal(recv(fd, text, sizeof(text), 0), 25);
	assert_string_equal(text, "offline@/kernel/dlm/DD33");
	assert_int_equal(recv(fd, text, sizeof(text), 0), -1);
	assert_int_equal(errno, EAGAIN);
	close(kernel);
	close(fd);
}

/* The kernel refuses 0, and both nodes must come to the same number. */
static void test_lockspace_id(void **state)
{
	(void)state;
	assert_int_equal(lockspace_id("DD33F1929F4D48798DED8282311764A6"),
			 lockspace_id("DD33F1929F4D48798DED8282311764A6"));
	assert_int_not_equal(lockspace_id("A"), lockspace_id("B"));
	assert_int_not_equal(lockspace_id(""), 0);
}

/* One that waits to be let in is told from one that was, and is just being taken down. */
static void test_was_started(void **state)
{
	static const struct {
		const char *text;
		bool started;
	} rows[] = {{"0\n", false}, {"2713\n", true}, {"", false}};
	char path[] = "/tmp/test-dlm-id-XXXXXX";
	(void)state;

	int fd = mkstemp(path);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(ftruncate(fd, 0), 0);
		assert_int_equal(pwrite(fd, rows[i].text, strlen(rows[i].text), 0),
				 strlen(rows[i].text));
		assert_int_equal(was_started(path), rows[i].started);
	}
	close(fd);
	unlink(path);
	assert_false(was_started(path));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_events),
		cmocka_unit_test(test_flood),
		cmocka_unit_test(test_lockspace_id),
		cmocka_unit_test(test_was_started),
	};
	return cmocka_run_group_tests_name("dlm_kernel", tests, NULL, NULL);
}
