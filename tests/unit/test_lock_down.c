/* Which service keeps a machine's kernel open to modules: `status` says it, since that can last. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/init/lock_down.h"

static char module_word[] = "module", other_word[] = "/bin/x";
static char *module_argv[] = {module_word, NULL}, *other_argv[] = {other_word, NULL};
static const struct service_def def[] = {
	{.name = "module@x", .pool = -1, .start = {{module_argv, 1}, true}},
	{.name = "share", .pool = -1, .start = {{other_argv, 1}, false}},
	{.name = "member:1", .pool = 3, .start = {{other_argv, 1}, false}},
	{.name = "member", .pool = -1, .kind = SERVICE_POOL},
};

static struct config config = {.lock_down = true};
static struct supervisor sv;

static int setup(void **state)
{
	(void)state;
	sv = (struct supervisor){.machine = true, .config = &config, .count = 4};
	for (size_t i = 0; i < sv.count; i++) {
		sv.instance[i] = &sv.slot[i];
		sv.slot[i].def = &def[i];
		sv.service[i] = (struct graph_service){.wanted = true, .conditions_hold = true};
		sv.service[i].life.state = LIFE_READY;
	}
	return 0;
}

static const char *missing(void)
{
	static char text[160];
	return lock_down_missing(&sv, text, sizeof(text));
}

static void test_who_keeps_the_kernel_open_is_named(void **state)
{
	(void)state;
	sv.service[1].life.state = LIFE_BACKOFF;
	assert_string_equal(missing(), "not before share is ready: kernel modules can be loaded");
	lock_down_if_due(&sv); /* not now */
	assert_false(sv.locked_down);
	sv.service[0].wanted = false; /* on request: it may be asked for, or not */
	sv.service[0].life.state = LIFE_IDLE;
	assert_string_equal(missing(),
			    "not before module@x is ready: kernel modules can be loaded");
}

static void test_who_is_not_waited_for(void **state)
{
	(void)state;
	sv.service[1].conditions_hold = false;
	sv.service[1].life.state = LIFE_IDLE;
	sv.service[2].life.state = LIFE_BACKOFF; /* its pool is up */
	assert_string_equal(missing(), "");
}

static void test_a_kernel_that_did_not_close_is_no_secret(void **state)
{
	(void)state;
	sv.locked_down = true;
	assert_string_equal(missing(), "");
	sv.lock_down_error = EPERM;
	assert_string_equal(missing(),
			    "failed: kernel modules can be loaded: Operation not permitted");
}

static void test_elsewhere_nothing_is_missing(void **state)
{
	(void)state;
	sv.service[1].life.state = LIFE_STARTING;
	sv.machine = false;
	assert_string_equal(missing(), "");
	sv.machine = true;
	sv.goal = GOAL_POWEROFF;
	assert_string_equal(missing(), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_who_keeps_the_kernel_open_is_named, setup),
		cmocka_unit_test_setup(test_who_is_not_waited_for, setup),
		cmocka_unit_test_setup(test_a_kernel_that_did_not_close_is_no_secret, setup),
		cmocka_unit_test_setup(test_elsewhere_nothing_is_missing, setup),
	};
	return cmocka_run_group_tests_name("supervise/lock_down", tests, NULL, NULL);
}
