/* Which lines are taken for a customer's public key, what is said of all others, and that the host
 * key that is made is one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "services/ssh/host_key.h"
#include "services/ssh/ssh_key.h"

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

static void a_host_key(void **state)
{
	uint8_t seed[HOST_SEED] = {1, 2, 3}, public_key[32], secret_key[64], bytes[400];
	char text[HOST_KEY_BYTES];
	size_t length;

	(void)state;
	const size_t written = host_key_write(seed, text);
	assert_int_equal(written, strlen(text));
	const char *at = strchr(text, '\n'), *end;
	assert_int_equal(sodium_base642bin(bytes, sizeof(bytes), at, strlen(at), "\n", &length,
					   &end, sodium_base64_VARIANT_ORIGINAL),
			 0);
	assert_string_equal(end, "-----END OPENSSH PRIVATE KEY-----\n");
	assert_int_equal(crypto_sign_seed_keypair(public_key, secret_key, seed), 0);
	assert_non_null(memmem(bytes, length, secret_key, sizeof(secret_key)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(whole_keys),
		cmocka_unit_test(what_people_paste),
		cmocka_unit_test(a_host_key),
	};

	const int failed = cmocka_run_group_tests(tests, NULL, NULL);
	arena_free(&arena);
	return failed;
}
