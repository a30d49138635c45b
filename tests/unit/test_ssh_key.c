/* Which lines are taken for a customer's public key, and what is said of all others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "services/sites/ssh/ssh_key.h"

#define ED25519 "AAAAC3NzaC1lZDI1NTE5AAAAIPJ4rGPwU4yMI2LzcJV4S4jZWU+UqUG1jYGYmXkfGGzN"

static struct arena arena;
static struct config_report report;

static const char *read_key(const char *text)
{
	const struct place place = {&report, "cluster.conf", 7, "ssh-key"};
	const char *key = "";

	memset(&report, 0, sizeof(report));
	return value_ssh_key(&arena, &place, text, &key) ? key : report.latest;
}

static void whole_keys(void **state)
{
	(void)state;
	assert_string_equal(read_key("ssh-ed25519 " ED25519), "ssh-ed25519 " ED25519);
	assert_string_equal(read_key("ssh-ed25519   " ED25519 "  ann's laptop, old"),
			    "ssh-ed25519 " ED25519);
}

static void what_people_paste(void **state)
{
	static const struct {
		const char *text, *found;
	} cases[] = {
		{"-----BEGIN OPENSSH PRIVATE KEY-----", "found a private key"},
		{"PuTTY-User-Key-File-3: ssh-ed25519", "found a private key"},
		{"---- BEGIN SSH2 PUBLIC KEY ----", "ssh-keygen -i"},
		{"~/.ssh/id_ed25519.pub", "what is in that file"},
		{"id_ed25519.pub", "what is in that file"},
		{"restrict ssh-ed25519 " ED25519, "expected no options"},
		{ED25519, "expected the line of the .pub file"},
		{"ssh-dss AAAAB3NzaC1kc3MAAACBAA==", "expected the line of the .pub file"},
		/* Cut by a mail program; another type's; with something behind it. */
		{"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPJ4rGPwU4yMI2Lz", "not whole"},
		{"ssh-rsa " ED25519, "not whole"},
		{"ssh-ed25519 "
		 "AAAAC3NzaC1lZDI1NTE5AAAAIPJ4rGPwU4yMI2LzcJV4S4jZWU+UqUG1jYGYmXkfGGzNAAAA",
		 "not whole"},
		{"ssh-ed25519", "not whole"},
		{"ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAAgEB", "found an RSA key of 16 bits"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (!strstr(read_key(cases[i].text), cases[i].found))
			fail_msg("%s: %s", cases[i].text, report.latest);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(whole_keys),
		cmocka_unit_test(what_people_paste),
	};

	const int failed = cmocka_run_group_tests(tests, NULL, NULL);
	arena_free(&arena);
	return failed;
}
