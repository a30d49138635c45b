/*
 * How two clusters recognize each other during a move. Both derive the same Ed25519 key pair and
 * self-signed certificate from the move's key. A web node presents it to a TLS client that asks for
 * its name. The certificate is no authority: it vouches for no other name.
 */
#ifndef SUPERVISOR_SERVICES_MOVE_IDENTITY_H
#define SUPERVISOR_SERVICES_MOVE_IDENTITY_H

#include <stddef.h>

enum move_side {
	MOVE_TARGET, /* presented while the site has `moved-from` */
	MOVE_SOURCE, /* presented while it has `moved-to`: so it proves that the site has left */
};

struct move_identity {
	char name[41];
	char public_key[89];			/* SubjectPublicKeyInfo, in hexadecimal */
	char certificate[377], private_key[65]; /* DER, in Base64 */
};

/* Pure. */
struct move_identity move_identity(const char *key, enum move_side side);

/* Asks port 443 of that IPv4 address, for up to `seconds`. If not, `why` has one line. */
bool move_finds_peer(const char *address, const char *key, enum move_side side, unsigned seconds,
		     char *why, size_t bytes);

#endif
