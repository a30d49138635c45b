#include "src/base/x25519.h"

#include <sodium.h>

int x25519_public(uint8_t public_key[X25519_BYTES], const uint8_t secret_key[X25519_BYTES])
{
	return crypto_scalarmult_curve25519_base(public_key, secret_key);
}
