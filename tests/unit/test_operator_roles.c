/* Which role a command needs, and the ways in which a lower role might try to do more. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "services/operation/operator/roles.h"
#include "src/syntax/command_line.h"

static void expect_role(enum operator_role role, const char *const command[])
{
	for (; *command; command++) {
		char line[256], *word[COMMAND_WORDS + 1];
		snprintf(line, sizeof(line), "%s", *command);
		assert_true(command_split(line, word) > 0);
		if (operator_role_needed(word) != role)
			fail_msg("%s: needs %s", *command,
				 operator_role_name(operator_role_needed(word)));
	}
}

#define NEED(role, ...) expect_role(role, (const char *const[]){__VA_ARGS__, NULL})

static void each_role_has_its_verbs(void **state)
{
	(void)state;
	NEED(OPERATOR_READ, "status", "status a b --json", "log x -f -n 5", "log --lines=5 x",
	     "members --watch", "lease", "database --json", "site list", "config", "machine --json",
	     "events -n 5 --grep a/b", "backup", "backup list a", "help keys", "audit x",
	     "members --watch --stats");
	NEED(OPERATOR_OPERATE, "restart x --force", "lease move web", "lease --json move web",
	     "drain", "reboot", "reload");
	NEED(OPERATOR_ADMIN, "apply -", "fill a", "database access a", "database dump a",
	     "fence confirm data2", "fence-peer", "site add list", "certificate put a", "learn x",
	     "machine secrets", "machine keep a", "a-verb-of-a-later-release");
}

static void lower_roles_cannot_name_a_file_or_hide_an_action(void **state)
{
	(void)state;
	NEED(OPERATOR_ADMIN, "config /etc/supervisor/node.conf", "config init", "timers data",
	     "log x --run=data", "log x --run data", "log ../../x", "audit --config=data",
	     "reload --check x", "check", "import x", "database -- access a",
	     "database '' access a", "database --json access a", "site --run list add a",
	     "site list=x", "reboot --kexec", "audit --profile=web", "log x --since /a",
	     "backup prove a", "verify show 1", "verify --yes repair data1",
	     "database --force load a", "'status why'");
}

static void no_role_starts_another_program(void **state)
{
	(void)state;
	NEED(OPERATOR_NOBODY, "worker agent", "--profile=web", "--json members --exec=x",
	     "members --watch --exec x", "-H other status", "status --cluster", "demo",
	     "vm move a b", "top");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_role_has_its_verbs),
		cmocka_unit_test(lower_roles_cannot_name_a_file_or_hide_an_action),
		cmocka_unit_test(no_role_starts_another_program),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
