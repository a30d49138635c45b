/*
 * A connection that carries messages of any length, both ways, and never waits: between two nodes
 * over TCP, or with the command line over a Unix socket.
 *
 * Between nodes it is sealed. Each side begins with a greeting: 8 bytes of magic, its public key
 * (X25519) and a nonce, 32 bytes each. Who the other one is follows from its key, which its owner
 * looks up in cluster.conf. From then on each message is a ChaCha20-Poly1305 box under a key of its
 * direction: BLAKE2b of both nonces, keyed with what the two nodes' keys have in common. So nobody
 * else can write one or say it again, and a message is worth nothing on another connection.
 *
 * A message: its length (4 bytes, of what follows), type (1), good (1), number (8), data. Numbers
 * are big endian.
 */
#ifndef SERVICES_SETTINGS_CHANNEL_H
#define SERVICES_SETTINGS_CHANNEL_H

#include <stddef.h>
#include <stdint.h>

#include "src/config/cluster.h"

#define CHANNEL_DATA_MAX       (1u << 20) /* of a message */
#define CHANNEL_NONCE_BYTES    32u
#define CHANNEL_GREETING_BYTES (8u + KEY_BYTES + CHANNEL_NONCE_BYTES)

struct channel_message {
	uint8_t type;
	bool good;
	int64_t number;
	const uint8_t *data; /* of one that came: good until the next call */
	size_t bytes;
};

struct channel_buffer {
	uint8_t *data;
	size_t used, size;
};

struct channel {
	int fd; /* -1: none */
	bool sealed, trusted;
	uint8_t nonce[CHANNEL_NONCE_BYTES], peer_nonce[CHANNEL_NONCE_BYTES];
	uint8_t send_key[32], receive_key[32];
	uint64_t sent, received;
	struct channel_buffer in, out;
	size_t taken; /* of `in`, by the last message */
};

enum channel_event {
	CHANNEL_NOTHING, /* until there is more to read */
	CHANNEL_MESSAGE,
	CHANNEL_GREETED, /* channel_trust() or channel_close() is due */
	CHANNEL_BROKEN,	 /* ended by the other side, or what came is no message of its */
};

/* Takes over a connected, non-blocking socket. Sealed: greets with that public key; NULL: a plain
 * one. */
void channel_open(struct channel *channel, int fd, const uint8_t public_key[KEY_BYTES]);
/* The key that the other side greeted with. It proves to be its own with the first message. False:
 * no key of anybody's. */
const uint8_t *channel_peer_key(const struct channel *channel);
bool channel_trust(struct channel *channel, const uint8_t secret_key[KEY_BYTES]);
/* Reads what there is, and gives the next message or event; call until it is CHANNEL_NOTHING. */
enum channel_event channel_next(struct channel *channel, struct channel_message *message);
/* Queues a message and sends what the connection takes. False: it is broken, or out of memory. */
bool channel_send(struct channel *channel, const struct channel_message *message);
bool channel_flush(struct channel *channel);
/* Whether something waits to be sent: poll for POLLOUT as well. */
bool channel_is_full(const struct channel *channel);
/* Also of one that was never opened, if it is zero but for fd -1. */
void channel_close(struct channel *channel);

#endif
