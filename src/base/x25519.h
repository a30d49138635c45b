/* The public key that belongs to a secret one: X25519 (RFC 7748), 32 bytes each. */
#ifndef SUPERVISOR_BASE_X25519_H
#define SUPERVISOR_BASE_X25519_H

#include <stdint.h>

#define X25519_BYTES	  32
#define X25519_TEXT_BYTES 45

/* 0, -1 if the library refuses. */
int x25519_public(uint8_t public_key[X25519_BYTES], const uint8_t secret_key[X25519_BYTES]);
/* In base64. Returns `text`. */
const char *x25519_text(const uint8_t key[X25519_BYTES], char text[X25519_TEXT_BYTES]);

#endif
