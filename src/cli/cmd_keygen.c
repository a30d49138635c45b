/* supervisor keygen [--json]: a key pair for one node. */
#include "src/cli/commands.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/x25519.h"
#include "src/cli/client.h"
#include "src/config/cluster.h"

int cmd_keygen(int argc, char **argv)
{
	struct client_options options;
	bool first = true;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	if (sodium_init() < 0)
		fatalx("keygen: no source of random numbers");

	_Static_assert(KEY_BYTES == X25519_BYTES, "keys are X25519 keys");
	uint8_t public_key[KEY_BYTES], secret_key[KEY_BYTES];
	char public_text[X25519_TEXT_BYTES], secret_text[X25519_TEXT_BYTES];
	randombytes_buf(secret_key, sizeof(secret_key));
	if (x25519_public(public_key, secret_key) < 0)
		fatalx("keygen: no public key for what the random source gave");
	x25519_text(public_key, public_text);
	x25519_text(secret_key, secret_text);
	if (options.json) {
		json_open(&first, NULL, '{');
		json_string(&first, "secret-key", secret_text);
		json_string(&first, "key", public_text);
		json_close(&first, '}');
	} else {
		printf("secret-key = %s\nkey = %s\n", secret_text, public_text);
	}
	sodium_memzero(secret_key, sizeof(secret_key));
	sodium_memzero(secret_text, sizeof(secret_text));
	if (fflush(stdout) != 0 || ferror(stdout))
		fatal("keygen: writing the keys");
	return 0;
}
