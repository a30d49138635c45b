#include "services/operation/move/identity.h"

#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/web/certificates/unprivileged.h"
#include "src/base/subprocess.h"

/* DER, as in RFC 8410. All lengths are fixed. A value follows each of the last four. */
#define ED25519	    "\x30\x05\x06\x03\x2b\x65\x70"
#define CERTIFICATE "\x30\x82\x01\x14"
#define VERSION_3   "\x30\x81\xc7\xa0\x03\x02\x01\x02\x02\x01\x01" ED25519 /* and serial number 1 */
#define FOR_EVER                \
	"\x30\x20\x17\x0d"      \
	"700101000000Z\x18\x0f" \
	"99991231235959Z"
#define COMMON_NAME "\x30\x33\x31\x31\x30\x2f\x06\x03\x55\x04\x03\x0c\x28"
#define PUBLIC_KEY  "\x30\x2a" ED25519 "\x03\x21\x00"
#define PRIVATE_KEY "\x30\x2e\x02\x01\x00" ED25519 "\x04\x22\x04\x20"
#define SIGNATURE   ED25519 "\x03\x41\x00"

#define APPEND(end, literal) ((unsigned char *)mempcpy(end, literal, sizeof(literal) - 1))

static void encode(char *text, size_t bytes, const unsigned char *der, const unsigned char *end)
{
	sodium_bin2base64(text, bytes, der, (size_t)(end - der), sodium_base64_VARIANT_ORIGINAL);
}

struct move_identity move_identity(const char *key, enum move_side side)
{
	const char *purpose = side == MOVE_TARGET ? "site move: target" : "site move: source";
	unsigned char seed[crypto_sign_SEEDBYTES], public_key[crypto_sign_PUBLICKEYBYTES];
	unsigned char secret[crypto_sign_SECRETKEYBYTES], signature[crypto_sign_BYTES], der[280];
	struct move_identity identity;
	char digits[33];

	crypto_generichash(seed, sizeof(seed), (const unsigned char *)purpose, strlen(purpose),
			   (const unsigned char *)key, strlen(key));
	crypto_sign_seed_keypair(public_key, secret, seed);
	snprintf(identity.name, sizeof(identity.name), "%s.invalid",
		 sodium_bin2hex(digits, sizeof(digits), public_key, sizeof(digits) / 2));
	encode(identity.private_key, sizeof(identity.private_key), der,
	       mempcpy(APPEND(der, PRIVATE_KEY), seed, sizeof(seed)));

	unsigned char *const signed_part = APPEND(der, CERTIFICATE), *end = signed_part;
	end = mempcpy(APPEND(end, VERSION_3 COMMON_NAME), identity.name, strlen(identity.name));
	end = mempcpy(APPEND(end, FOR_EVER COMMON_NAME), identity.name, strlen(identity.name));
	const unsigned char *const key_part = end;
	end = mempcpy(APPEND(end, PUBLIC_KEY), public_key, sizeof(public_key));
	sodium_bin2hex(identity.public_key, sizeof(identity.public_key), key_part,
		       (size_t)(end - key_part));
	crypto_sign_detached(signature, NULL, signed_part, (size_t)(end - signed_part), secret);
	end = mempcpy(APPEND(end, SIGNATURE), signature, sizeof(signature));
	encode(identity.certificate, sizeof(identity.certificate), der, end);
	return identity;
}

static int confine(const void *seconds)
{
	alarm(*(const unsigned *)seconds);
	return unprivileged_enter(NULL, 0);
}

/* A TLSA record is the way to give s_client a public key without a file. No name server is asked. */
bool move_finds_peer(const char *address, const char *key, enum move_side side, unsigned seconds,
		     char *why, size_t bytes)
{
	struct move_identity identity = move_identity(key, side);
	char server[32], record[sizeof("3 1 0 ") + sizeof(identity.public_key)], output[4096] = "";

	snprintf(server, sizeof(server), "%s:443", address);
	snprintf(record, sizeof(record), "3 1 0 %s", identity.public_key);
	const struct subprocess openssl = {
		.argv = (char *[]){"/usr/bin/openssl", "s_client", "-brief", "-tls1_3", "-connect",
				   server, "-verify_return_error", "-no-CAfile", "-no-CApath",
				   "-no-CAstore", "-dane_tlsa_domain", identity.name,
				   "-dane_tlsa_rrdata", record, NULL},
		.environment = (char *[]){"OPENSSL_CONF=", NULL},
		.input = subprocess_input("", 0),
		.errors = STDOUT_FILENO,
		.flags = SUBPROCESS_UNBLOCK,
		.prepare = confine,
		.context = &seconds};
	const int code = subprocess_capture(&openssl, output, sizeof(output));

	close(openssl.input);
	snprintf(why, bytes, "%s",
		 code == 128 + SIGALRM		    ? "no response"
		 : strstr(output, "verify error")   ? "it has another certificate"
		 : strstr(output, "connect:errno=") ? "no connection"
						    : "no TLS handshake");
	/* It also exits with 0 if the server ends the handshake politely. */
	return code == 0 && strstr(output, "CONNECTION ESTABLISHED");
}
