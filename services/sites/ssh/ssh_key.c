#include "services/sites/ssh/ssh_key.h"

#include <sodium.h>
#include <stdint.h>
#include <string.h>

#include "src/base/bytes.h"

#define KEY_TEXT_BYTES 1600 /* in base64: RSA with 8192 bits */
#define RSA_BITS_MIN   2048

/* RFC 4253, 5656, 8709 and PROTOCOL.u2f of OpenSSH: what follows the type, as strings. */
static const struct {
	const char *type;
	size_t strings, last_bytes; /* 0: of any length */
} kinds[] = {
	{"ssh-ed25519", 1, 32},
	{"ecdsa-sha2-nistp256", 2, 65},
	{"ecdsa-sha2-nistp384", 2, 97},
	{"ecdsa-sha2-nistp521", 2, 133},
	{"ssh-rsa", 2, 0},
	{"sk-ssh-ed25519@openssh.com", 2, 0},
	{"sk-ecdsa-sha2-nistp256@openssh.com", 3, 0},
};

/* The string at *at, which moves behind it; false: there is none. */
static bool next_string(const uint8_t **at, const uint8_t *end, const uint8_t **text,
			size_t *length)
{
	if (end - *at < 4)
		return false;
	*length = get32(*at);
	*text = *at + 4;
	if (*length > (size_t)(end - *text))
		return false;
	*at = *text + *length;
	return true;
}

static bool is_whole(size_t kind, const uint8_t *key, size_t bytes, size_t *last_bytes)
{
	const uint8_t *at = key, *end = key + bytes, *text;
	const char *type = kinds[kind].type;

	if (!next_string(&at, end, &text, last_bytes) || *last_bytes != strlen(type) ||
	    memcmp(text, type, *last_bytes) != 0)
		return false;
	for (size_t i = 0; i < kinds[kind].strings; i++)
		if (!next_string(&at, end, &text, last_bytes))
			return false;
	return at == end && (kinds[kind].last_bytes == 0 || *last_bytes == kinds[kind].last_bytes);
}

static bool not_a_key(const struct place *place, const char *text)
{
	static const char expected[] =
		"the line of the .pub file: ssh-ed25519 AAAA…, as ssh-keygen has made it";

	if (strstr(text, "PRIVATE KEY") || strncmp(text, "PuTTY-User-Key-File", 19) == 0)
		return place_wrong(place,
				   "found a private key, which belongs to nobody but its "
				   "owner, expected %s",
				   expected);
	if (strstr(text, "SSH2 PUBLIC KEY"))
		return place_wrong(place,
				   "found a key in the form of RFC 4716, expected that of OpenSSH: "
				   "ssh-keygen -i -f FILE prints it");
	if (*text == '/' || *text == '~' || *text == '.' || strstr(text, ".pub"))
		return place_expected(place, text, "what is in that file, %s", expected);
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strstr(text, kinds[i].type))
			return place_wrong(place, "found something before the key's type, "
						  "expected no options: what a key may do is the "
						  "same for all");
	return place_expected(place, text, "%s", expected);
}

bool value_ssh_key(struct arena *arena, const struct place *place, const char *text,
		   const char **out)
{
	const size_t type_length = strcspn(text, " \t");
	const char *key = text + type_length + strspn(text + type_length, " \t");
	const size_t key_length = strcspn(key, " \t");
	uint8_t bytes[KEY_TEXT_BYTES];
	size_t kind = 0, length = 0, last = 0;

	while (kind < sizeof(kinds) / sizeof(kinds[0]) &&
	       (strlen(kinds[kind].type) != type_length ||
		memcmp(kinds[kind].type, text, type_length) != 0))
		kind++;
	if (kind == sizeof(kinds) / sizeof(kinds[0]))
		return not_a_key(place, text);
	if (sodium_base642bin(bytes, sizeof(bytes), key, key_length, NULL, &length, NULL,
			      sodium_base64_VARIANT_ORIGINAL) != 0 ||
	    !is_whole(kind, bytes, length, &last))
		return place_wrong(place,
				   "found a key of type %s that is not whole, expected all of the "
				   "line of the .pub file",
				   kinds[kind].type);
	if (strcmp(kinds[kind].type, "ssh-rsa") == 0 && last * 8 < RSA_BITS_MIN)
		return place_wrong(place, "found an RSA key of %zu bits, expected %d or more",
				   last * 8, RSA_BITS_MIN);
	*out = arena_printf(arena, "%s %.*s", kinds[kind].type, (int)key_length, key);
	return *out || place_wrong(place, "out of memory");
}

const char *ssh_key_fingerprint(struct arena *arena, const char *key)
{
	const char *base64 = key + strcspn(key, " ") + 1;
	uint8_t bytes[KEY_TEXT_BYTES], hash[crypto_hash_sha256_BYTES];
	char text[2 * sizeof(hash)];
	size_t length = 0;

	sodium_base642bin(bytes, sizeof(bytes), base64, strlen(base64), NULL, &length, NULL,
			  sodium_base64_VARIANT_ORIGINAL);
	crypto_hash_sha256(hash, bytes, length);
	sodium_bin2base64(text, sizeof(text), hash, sizeof(hash),
			  sodium_base64_VARIANT_ORIGINAL_NO_PADDING);
	return arena_printf(arena, "SHA256:%s", text);
}
