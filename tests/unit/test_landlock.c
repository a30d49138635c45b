/* A child that parses hostile input shares its service's user and network. It must not serve on a
 * port or signal the service; a read-only one must not connect either. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/process/landlock.h"
#include "tests/unit/skip.h"

enum { BINDS = 1, CONNECTS = 2, SIGNALS = 4, FAILED = 8 };

static int abilities(void)
{
	/* Nobody can listen on port 0. */
	const struct sockaddr_in own = {.sin_family = AF_INET,
					.sin_addr = {htonl(INADDR_LOOPBACK)}};
	const struct sockaddr *address = (const struct sockaddr *)&own;
	const int fd = socket(AF_INET, SOCK_STREAM, 0);
	int found = kill(getppid(), 0) == 0 ? SIGNALS : 0;

	if (bind(fd, address, sizeof(own)) == 0 || errno != EACCES)
		found |= BINDS;
	if (connect(fd, address, sizeof(own)) == 0 || errno != EACCES)
		found |= CONNECTS;
	return found;
}

static int abilities_after(int (*confine)(void))
{
	const pid_t child = fork();
	int status = 0;

	if (child == 0)
		_exit(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 || confine() < 0 ? FAILED
										  : abilities());
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static int to_system(void)
{
	return landlock_restrict_to_system(NULL, 0);
}

static void confined_children(void **state)
{
	(void)state;
	if (syscall(SYS_landlock_create_ruleset, NULL, 0, 1) < 6)
		skip_because("this kernel's Landlock is older than that of Linux 6.12");
	assert_int_equal(abilities_after(getpid), BINDS | CONNECTS | SIGNALS);
	assert_int_equal(abilities_after(to_system), CONNECTS);
	assert_int_equal(abilities_after(landlock_read_only), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(confined_children)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
