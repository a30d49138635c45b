#include "services/sites/mail/relay.h"

#include <arpa/inet.h>
#include <sodium.h>
#include <string.h>

#include "src/syntax/host.h"
#include "src/syntax/values.h"

static bool take_host(const struct place *place, const char *text, size_t length,
		      char host[HOST_BYTES])
{
	struct in_addr address;
	char found[HOST_BYTES];

	if (length >= sizeof(found))
		return place_expected(place, text, "the name of a host");
	memcpy(found, text, length);
	found[length] = '\0';
	if (inet_pton(AF_INET, found, &address) != 1)
		return value_host(place, found, host);
	memcpy(host, found, length + 1);
	return true;
}

bool value_mail_relay(struct arena *arena, const struct place *place, const char *text,
		      struct mail_relay *out)
{
	static const char plain[] = "smtp://", sealed[] = "smtps://";
	char host[HOST_BYTES];
	struct words words;
	int64_t port;

	if (!words_split(arena, place, text, &words))
		return false;
	if (words.count < 1 || words.count > 2)
		return place_wrong(place, "found %zu words, expected HOST:PORT, and maybe a user",
				   words.count);
	const char *at = words.word[0];
	const bool tls = strncmp(at, sealed, strlen(sealed)) == 0;
	at += tls ? strlen(sealed) : strncmp(at, plain, strlen(plain)) == 0 ? strlen(plain) : 0;
	const size_t length = strcspn(at, ":");
	if (!take_host(place, at, length, host))
		return false;
	out->user = words.count == 2 ? words.word[1] : NULL;
	/* Submission, by whoever says who he is; a neighbour's server takes mail at its own port.
	 */
	port = tls ? 465 : out->user ? 587 : 25;
	if (at[length] == ':' && !value_number(place, at + length + 1, 1, 65535, &port))
		return false;
	out->url = arena_printf(arena, "%s%s:%d", tls ? sealed : plain, host, (int)port);
	return out->url || place_wrong(place, "out of memory");
}

bool value_mail_relay_key(struct arena *arena, const struct place *place, const char *text,
			  struct mail_relay *out)
{
	uint8_t digest[crypto_hash_sha256_BYTES];
	size_t bytes = 0;

	if (sodium_base642bin(digest, sizeof(digest), text, strlen(text), NULL, &bytes, NULL,
			      sodium_base64_VARIANT_ORIGINAL) < 0 ||
	    bytes != sizeof(digest))
		return place_expected(place, text, "a SHA-256 digest in base64");
	out->key = arena_printf(arena, "sha256//%s", text);
	return out->key || place_wrong(place, "out of memory");
}
