#include "services/ssh/host_key.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/config/cluster.h"
#include "src/site/site.h"

#define TYPE	   "ssh-ed25519"
#define LINE_BYTES 70 /* of base64, as ssh-keygen has them */

struct blob {
	uint8_t bytes[320];
	size_t used;
};

static void put(struct blob *blob, const void *bytes, size_t count)
{
	memcpy(blob->bytes + blob->used, bytes, count);
	blob->used += count;
}

static void put_number(struct blob *blob, uint32_t number)
{
	const uint8_t bytes[] = {(uint8_t)(number >> 24), (uint8_t)(number >> 16),
				 (uint8_t)(number >> 8), (uint8_t)number};

	put(blob, bytes, sizeof(bytes));
}

static void put_string(struct blob *blob, const void *bytes, size_t count)
{
	put_number(blob, (uint32_t)count);
	put(blob, bytes, count);
}

/* RFC 8032, 5.1.5. libsodium's own way needs the tables that this program leaves out
 * (src/base/x25519.c). */
static void find_public(const uint8_t seed[HOST_SEED], uint8_t public_key[32])
{
	static const uint8_t base_point[32] = {0x58, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66,
					       0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66,
					       0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66,
					       0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66, 0x66};
	uint8_t hash[crypto_hash_sha512_BYTES];

	crypto_hash_sha512(hash, seed, HOST_SEED);
	if (crypto_scalarmult_ed25519(public_key, hash, base_point) != 0)
		memset(public_key, 0, 32); /* never: no multiple that this makes is neutral */
	sodium_memzero(hash, sizeof(hash));
}

size_t host_key_write(const uint8_t seed[HOST_SEED], char text[HOST_KEY_BYTES])
{
	struct blob public = {.used = 0}, secret = {.used = 0}, all = {.used = 0};
	uint8_t pair[64];
	char base64[HOST_KEY_BYTES];
	size_t used = 0;

	memcpy(pair, seed, HOST_SEED);
	find_public(seed, pair + HOST_SEED);
	put_string(&public, TYPE, strlen(TYPE));
	put_string(&public, pair + HOST_SEED, 32);
	/* Two equal numbers, by which a wrong password would be seen. */
	put_number(&secret, 0);
	put_number(&secret, 0);
	put(&secret, public.bytes, public.used);
	put_string(&secret, pair, sizeof(pair));
	put_string(&secret, "", 0);
	for (uint8_t i = 1; secret.used % 8 != 0; i++)
		put(&secret, &i, 1);
	put(&all, "openssh-key-v1", 15);
	put_string(&all, "none", 4);
	put_string(&all, "none", 4);
	put_string(&all, "", 0);
	put_number(&all, 1);
	put_string(&all, public.bytes, public.used);
	put_string(&all, secret.bytes, secret.used);
	sodium_bin2base64(base64, sizeof(base64), all.bytes, all.used,
			  sodium_base64_VARIANT_ORIGINAL);
	used = (size_t)snprintf(text, HOST_KEY_BYTES, "-----BEGIN OPENSSH PRIVATE KEY-----\n");
	for (size_t at = 0; at < strlen(base64); at += LINE_BYTES)
		used += (size_t)snprintf(text + used, HOST_KEY_BYTES - used, "%.*s\n", LINE_BYTES,
					 base64 + at);
	used += (size_t)snprintf(text + used, HOST_KEY_BYTES - used,
				 "-----END OPENSSH PRIVATE KEY-----\n");
	sodium_memzero(pair, sizeof(pair));
	sodium_memzero(&secret, sizeof(secret));
	sodium_memzero(&all, sizeof(all));
	sodium_memzero(base64, sizeof(base64));
	return used;
}

static int write_draft(int fd)
{
	uint8_t seed[HOST_SEED];
	char text[HOST_KEY_BYTES];

	randombytes_buf(seed, sizeof(seed));
	const size_t length = host_key_write(seed, text);
	const bool good = write(fd, text, length) == (ssize_t)length &&
			  fchown(fd, SSH_USER, SSH_USER) == 0 && fsync(fd) == 0;
	sodium_memzero(seed, sizeof(seed));
	sodium_memzero(text, sizeof(text));
	return good ? 0 : -1;
}

int host_key_make(int root_fd)
{
	char draft[32];

	if (mkdirat(root_fd, SSH_KEYS, 0755) < 0 && errno != EEXIST)
		return -1;
	if (faccessat(root_fd, SSH_KEYS "/" HOST_KEY, F_OK, 0) == 0)
		return 0;
	snprintf(draft, sizeof(draft), SSH_KEYS "/.%08x", randombytes_random());
	int fd = openat(root_fd, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
	if (fd < 0)
		return -1;
	/* A link takes nobody's place: of two nodes the first one's key counts. */
	int result = write_draft(fd);
	if (result == 0 && linkat(root_fd, draft, root_fd, SSH_KEYS "/" HOST_KEY, 0) < 0 &&
	    errno != EEXIST)
		result = -1;
	const int error = errno;
	close(fd);
	unlinkat(root_fd, draft, 0);
	errno = error;
	return result;
}
