/* What a machine's PID 1 gives up once its profile is up. In a child: there is no way back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#include <linux/capability.h>

#include "src/machine/lockdown.h"

static uint64_t permitted(void)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct set[_LINUX_CAPABILITY_U32S_3];
	syscall(SYS_capget, &header, set);
	return set[0].permitted | (uint64_t)set[1].permitted << 32;
}

static bool bounded_by(int capability)
{
	return prctl(PR_CAPBSET_READ, capability, 0, 0, 0) == 1;
}

/* 0, or the line that was wrong. */
static int after_lockdown(void)
{
	lockdown_apply(UINT64_C(1) << CAP_SYS_TIME);
	static const int gone[] = {CAP_SYS_MODULE, CAP_SYS_RAWIO, CAP_MAC_ADMIN, CAP_SYSLOG};
	static const int kept[] = {CAP_SYS_TIME, CAP_SYS_ADMIN, CAP_SETPCAP, CAP_KILL};
	for (size_t i = 0; i < 4; i++) {
		if (bounded_by(gone[i]) || permitted() >> gone[i] & 1)
			return 1;
		if (!bounded_by(kept[i]) || !(permitted() >> kept[i] & 1))
			return 2;
	}
	return prctl(PR_CAPBSET_READ, 63, 0, 0, 0) < 0 ? 0 : 3;
}

static void test_what_nobody_needs_is_given_up(void **state)
{
	(void)state;
	int status;
	pid_t pid = fork();
	if (pid == 0)
		_exit(after_lockdown());
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_nobody_needs_is_given_up)};
	if (geteuid() != 0 || !bounded_by(CAP_SYS_TIME) || !bounded_by(CAP_SYS_ADMIN)) {
		puts("skipped: needs root of a machine");
		return 0;
	}
	return cmocka_run_group_tests_name("node/lockdown", tests, NULL, NULL);
}
