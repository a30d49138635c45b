#include "services/operation/settings/channel.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/bytes.h"

#define SEAL_BYTES    crypto_aead_chacha20poly1305_IETF_ABYTES
#define LENGTH_BYTES  4u
#define HEAD_BYTES    10u /* type, good, number */
#define READ_BYTES    16384u
#define MESSAGE_BYTES (HEAD_BYTES + CHANNEL_DATA_MAX + SEAL_BYTES)

static const uint8_t magic[8] = {'S', 'V', 's', 'e', 't', 0, 0, 1};
static const uint8_t key_context[] = "supervisor settings 1";

/* Room for so many bytes more; NULL: out of memory. */
static uint8_t *reserve(struct channel_buffer *buffer, size_t bytes)
{
	if (buffer->size - buffer->used < bytes) {
		uint8_t *data = realloc(buffer->data, buffer->used + bytes);
		if (!data)
			return NULL;
		buffer->data = data;
		buffer->size = buffer->used + bytes;
	}
	return buffer->data + buffer->used;
}

/* The first bytes are done with. What was needed for a large message is given back. */
static void drop(struct channel_buffer *buffer, size_t bytes)
{
	buffer->used -= bytes;
	if (buffer->used > 0) {
		memmove(buffer->data, buffer->data + bytes, buffer->used);
	} else {
		free(buffer->data);
		*buffer = (struct channel_buffer){0};
	}
}

void channel_open(struct channel *channel, int fd, const uint8_t public_key[KEY_BYTES])
{
	*channel = (struct channel){.fd = fd, .sealed = public_key, .trusted = !public_key};
	if (!public_key)
		return;
	randombytes_buf(channel->nonce, sizeof(channel->nonce));
	uint8_t *greeting = reserve(&channel->out, CHANNEL_GREETING_BYTES);
	if (!greeting)
		return; /* the other side waits in vain, and hangs up */
	memcpy(greeting, magic, sizeof(magic));
	memcpy(greeting + sizeof(magic), public_key, KEY_BYTES);
	memcpy(greeting + sizeof(magic) + KEY_BYTES, channel->nonce, CHANNEL_NONCE_BYTES);
	channel->out.used += CHANNEL_GREETING_BYTES;
	channel_flush(channel);
}

const uint8_t *channel_peer_key(const struct channel *channel)
{
	return channel->in.data + sizeof(magic);
}

static void derive(uint8_t key[32], const uint8_t shared[crypto_box_BEFORENMBYTES],
		   const uint8_t sender[CHANNEL_NONCE_BYTES],
		   const uint8_t receiver[CHANNEL_NONCE_BYTES])
{
	crypto_generichash_state state;

	crypto_generichash_init(&state, shared, crypto_box_BEFORENMBYTES, 32);
	crypto_generichash_update(&state, key_context, sizeof(key_context));
	crypto_generichash_update(&state, sender, CHANNEL_NONCE_BYTES);
	crypto_generichash_update(&state, receiver, CHANNEL_NONCE_BYTES);
	crypto_generichash_final(&state, key, 32);
}

bool channel_trust(struct channel *channel, const uint8_t secret_key[KEY_BYTES])
{
	uint8_t shared[crypto_box_BEFORENMBYTES];

	if (crypto_box_beforenm(shared, channel_peer_key(channel), secret_key) != 0)
		return false;
	derive(channel->send_key, shared, channel->nonce, channel->peer_nonce);
	derive(channel->receive_key, shared, channel->peer_nonce, channel->nonce);
	sodium_memzero(shared, sizeof(shared));
	channel->trusted = true;
	channel->taken = CHANNEL_GREETING_BYTES;
	return true;
}

/* How much is to be there before anything can be done with it. Who is not trusted yet gets no more
 * room than a greeting needs. */
static size_t wanted(const struct channel *channel)
{
	if (!channel->trusted)
		return CHANNEL_GREETING_BYTES;
	if (channel->in.used < LENGTH_BYTES)
		return LENGTH_BYTES;
	return LENGTH_BYTES + get32(channel->in.data);
}

/* 1: more came, 0: not now, -1: it has ended. */
static int fill(struct channel *channel)
{
	const size_t missing = wanted(channel) - channel->in.used;
	const size_t room = !channel->trusted || missing > READ_BYTES ? missing : READ_BYTES;
	uint8_t *at = reserve(&channel->in, room);
	ssize_t n = -1;

	if (!at)
		return -1;
	do
		n = recv(channel->fd, at, room, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (n < 0 && errno == EAGAIN)
		return 0;
	if (n <= 0)
		return -1;
	channel->in.used += (size_t)n;
	return 1;
}

/* Each message of a direction has a number of its own. */
static void make_nonce(uint8_t nonce[crypto_aead_chacha20poly1305_IETF_NPUBBYTES], uint64_t number)
{
	memset(nonce, 0, crypto_aead_chacha20poly1305_IETF_NPUBBYTES);
	put64(nonce + 4, number);
}

static bool unseal(struct channel *channel, uint8_t *body, size_t *bytes)
{
	uint8_t nonce[crypto_aead_chacha20poly1305_IETF_NPUBBYTES];
	unsigned long long length;

	if (!channel->sealed)
		return true;
	make_nonce(nonce, channel->received++);
	if (crypto_aead_chacha20poly1305_ietf_decrypt(body, &length, NULL, body, *bytes, NULL, 0,
						      nonce, channel->receive_key) != 0)
		return false;
	*bytes = (size_t)length;
	return true;
}

static enum channel_event take(struct channel *channel, struct channel_message *message)
{
	uint8_t *body = channel->in.data + LENGTH_BYTES;
	size_t bytes = get32(channel->in.data);

	channel->taken = LENGTH_BYTES + bytes;
	if (!unseal(channel, body, &bytes) || bytes < HEAD_BYTES || body[1] > 1)
		return CHANNEL_BROKEN;
	*message = (struct channel_message){.type = body[0],
					    .good = body[1],
					    .number = (int64_t)get64(body + 2),
					    .data = body + HEAD_BYTES,
					    .bytes = bytes - HEAD_BYTES};
	return message->number < 0 ? CHANNEL_BROKEN : CHANNEL_MESSAGE;
}

static enum channel_event take_greeting(struct channel *channel)
{
	if (memcmp(channel->in.data, magic, sizeof(magic)) != 0)
		return CHANNEL_BROKEN;
	memcpy(channel->peer_nonce, channel_peer_key(channel) + KEY_BYTES, CHANNEL_NONCE_BYTES);
	return CHANNEL_GREETED;
}

enum channel_event channel_next(struct channel *channel, struct channel_message *message)
{
	int more = 1;

	if (channel->taken > 0)
		drop(&channel->in, channel->taken);
	channel->taken = 0;
	for (;;) {
		const size_t needs = wanted(channel);
		if (needs > LENGTH_BYTES + MESSAGE_BYTES)
			return CHANNEL_BROKEN;
		if (channel->in.used >= needs && needs > LENGTH_BYTES)
			return channel->trusted ? take(channel, message) : take_greeting(channel);
		if (channel->in.used >= needs && get32(channel->in.data) == 0)
			return CHANNEL_BROKEN;
		if ((more = fill(channel)) <= 0)
			return more < 0 ? CHANNEL_BROKEN : CHANNEL_NOTHING;
	}
}

bool channel_send(struct channel *channel, const struct channel_message *message)
{
	uint8_t nonce[crypto_aead_chacha20poly1305_IETF_NPUBBYTES];
	const size_t plain = HEAD_BYTES + message->bytes;
	const size_t bytes = plain + (channel->sealed ? SEAL_BYTES : 0);
	uint8_t *at = channel->trusted && message->bytes <= CHANNEL_DATA_MAX
			      ? reserve(&channel->out, LENGTH_BYTES + bytes)
			      : NULL;

	if (!at)
		return false;
	put32(at, (uint32_t)bytes);
	uint8_t *body = at + LENGTH_BYTES;
	body[0] = message->type;
	body[1] = message->good;
	put64(body + 2, (uint64_t)message->number);
	if (message->bytes > 0)
		memcpy(body + HEAD_BYTES, message->data, message->bytes);
	if (channel->sealed) {
		make_nonce(nonce, channel->sent++);
		crypto_aead_chacha20poly1305_ietf_encrypt(body, NULL, body, plain, NULL, 0, NULL,
							  nonce, channel->send_key);
	}
	channel->out.used += LENGTH_BYTES + bytes;
	return channel_flush(channel);
}

bool channel_flush(struct channel *channel)
{
	while (channel->out.used > 0) {
		ssize_t n = send(channel->fd, channel->out.data, channel->out.used,
				 MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return errno == EAGAIN;
		drop(&channel->out, (size_t)n);
	}
	return true;
}

bool channel_is_full(const struct channel *channel)
{
	return channel->out.used > 0;
}

void channel_close(struct channel *channel)
{
	if (channel->fd >= 0)
		close(channel->fd);
	free(channel->in.data);
	free(channel->out.data);
	sodium_memzero(channel, sizeof(*channel));
	channel->fd = -1;
}
