#include "src/base/x25519.h"

#include <sodium.h>

int x25519_public(uint8_t public_key[X25519_BYTES], const uint8_t secret_key[X25519_BYTES])
{
	return crypto_scalarmult_curve25519_base(public_key, secret_key);
}

const char *x25519_text(const uint8_t key[X25519_BYTES], char text[X25519_TEXT_BYTES])
{
	return sodium_bin2base64(text, X25519_TEXT_BYTES, key, X25519_BYTES,
				 sodium_base64_VARIANT_ORIGINAL);
}
