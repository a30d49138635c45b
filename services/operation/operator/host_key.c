/*
 * A node's SSH host key is derived from its secret key, so it survives a reboot with no storage.
 * Clients pin it: the derivation must never change.
 *
 *   supervisor host-key                        prints a line for known_hosts
 *   supervisor worker operator-host-key FILE   writes the private key for sshd
 */
#include <arpa/inet.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/worker/worker.h"

#define TYPE	       "ssh-ed25519"
#define MAGIC	       "openssh-key-v1"
#define PEM_LINE(what) "-----" what " OPENSSH PRIVATE KEY-----\n"
#define TEXT_BYTES     512

struct host_key {
	uint8_t public[crypto_sign_PUBLICKEYBYTES], secret[crypto_sign_SECRETKEYBYTES];
};

/* In the encoding of RFC 4251. The private key file is the largest, with 234 bytes. */
struct blob {
	uint8_t data[256];
	size_t used;
};

static void derive(struct host_key *key, const uint8_t secret_key[KEY_BYTES])
{
	uint8_t seed[crypto_sign_SEEDBYTES];

	if (sodium_init() < 0)
		fatalx("libsodium does not start");
	crypto_kdf_derive_from_key(seed, sizeof(seed), 1, "ssh-host", secret_key);
	crypto_sign_seed_keypair(key->public, key->secret, seed);
}

static void put(struct blob *blob, const void *data, size_t bytes)
{
	memcpy(blob->data + blob->used, data, bytes);
	blob->used += bytes;
}

static void put_number(struct blob *blob, uint32_t number)
{
	put(blob, &(uint32_t){htonl(number)}, sizeof(number));
}

static void put_string(struct blob *blob, const void *data, size_t bytes)
{
	put_number(blob, (uint32_t)bytes);
	put(blob, data, bytes);
}

static void put_public(struct blob *blob, const struct host_key *key)
{
	put_string(blob, TYPE, strlen(TYPE));
	put_string(blob, key->public, sizeof(key->public));
}

/* PROTOCOL.key of OpenSSH, without a passphrase. */
static void put_private(struct blob *file, const struct host_key *key)
{
	struct blob public = {0}, private = {0};

	put_public(&public, key);
	put_number(&private, 0); /* two equal check numbers */
	put_number(&private, 0);
	put_public(&private, key);
	put_string(&private, key->secret, sizeof(key->secret));
	put_string(&private, "", 0); /* comment */
	for (uint8_t padding = 1; private.used % 8; padding++)
		put(&private, &padding, 1);

	put(file, MAGIC, sizeof(MAGIC));
	put_string(file, "none", 4); /* cipher */
	put_string(file, "none", 4); /* KDF, and its options */
	put_string(file, "", 0);
	put_number(file, 1); /* keys */
	put_string(file, public.data, public.used);
	put_string(file, private.data, private.used);
}

static const char *base64(const struct blob *blob, char text[TEXT_BYTES])
{
	return sodium_bin2base64(text, TEXT_BYTES, blob->data, blob->used,
				 sodium_base64_VARIANT_ORIGINAL);
}

const char *operator_host_key(const uint8_t secret_key[KEY_BYTES], char text[HOST_KEY_TEXT_BYTES])
{
	char encoded[TEXT_BYTES];
	struct host_key key;
	struct blob blob = {0};

	derive(&key, secret_key);
	put_public(&blob, &key);
	snprintf(text, HOST_KEY_TEXT_BYTES, TYPE " %s", base64(&blob, encoded));
	return text;
}

int cmd_host_key(int argc, char **argv)
{
	char text[HOST_KEY_TEXT_BYTES], line[TEXT_BYTES];
	struct client_options options;
	struct node_identity identity;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	worker_load_identity(&identity);
	snprintf(line, sizeof(line), "%s %s", identity.name,
		 operator_host_key(identity.secret_key, text));
	explicit_bzero(&identity, sizeof(identity));
	answer_line(line);
	return EXIT_FINE;
}

int operator_host_key_worker(int argc, char **argv)
{
	char text[TEXT_BYTES], pem[2 * TEXT_BYTES];
	struct node_identity identity;
	struct host_key key;
	struct blob blob = {0};

	if (argc != 2)
		return worker_usage("expected FILE");
	worker_load_identity(&identity);
	derive(&key, identity.secret_key);
	explicit_bzero(&identity, sizeof(identity));
	put_private(&blob, &key);
	snprintf(pem, sizeof(pem), PEM_LINE("BEGIN") "%s\n" PEM_LINE("END"), base64(&blob, text));
	return replace_or_warn(argv[1], pem, strlen(pem), &(struct replace_options){.mode = 0640})
		       ? 0
		       : 1;
}
