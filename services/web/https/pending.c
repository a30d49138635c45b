#include "services/web/https/pending.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "src/base/small_file.h"

#define KEPT	 "%s/.pending"		       /* in memory: no other release reads it */
#define WEB_CONF "/run/lighttpd/lighttpd.conf" /* lighttpd.service */

bool pending_load(struct pending *pending, const char *place)
{
	char path[PAIR_PATH_BYTES];

	*pending = (struct pending){.place = place};
	snprintf(path, sizeof(path), KEPT, place);
	return small_file_read_bytes(AT_FDCWD, path, &pending->kept, sizeof(pending->kept)) > 0;
}

static void save(const struct pending *pending)
{
	char path[PAIR_PATH_BYTES];

	snprintf(path, sizeof(path), KEPT, pending->place);
	pair_write(path, (const char *)&pending->kept, sizeof(pending->kept), 0);
}

void pending_add_certificate(struct pending *pending, bool needed)
{
	if (pending_has(pending, needed ? PENDING_NEEDED : PENDING_CERTIFICATES))
		return;
	pending->kept.changes |= PENDING_CERTIFICATES | (needed ? PENDING_NEEDED : 0);
	save(pending);
}

/* False: it cannot be read. */
static bool digest_of(const char *path, uint8_t digest[DIGEST_BYTES])
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	crypto_generichash_state state;
	uint8_t bytes[4096];
	ssize_t n = -1;

	crypto_generichash_init(&state, NULL, 0, DIGEST_BYTES);
	while (fd >= 0 && (n = read(fd, bytes, sizeof(bytes))) > 0)
		crypto_generichash_update(&state, bytes, (size_t)n);
	crypto_generichash_final(&state, digest, DIGEST_BYTES);
	if (fd >= 0)
		close(fd);
	return n == 0;
}

void pending_check_settings(struct pending *pending, bool reloaded)
{
	uint8_t digest[DIGEST_BYTES];
	struct stat st;

	if (stat(WEB_CONF, &st) < 0 ||
	    (st.st_ino == pending->conf_seen.st_ino &&
	     memcmp(&st.st_mtim, &pending->conf_seen.st_mtim, sizeof(st.st_mtim)) == 0) ||
	    !digest_of(WEB_CONF, digest))
		return;
	pending->conf_seen = st;
	if (memcmp(digest, pending->kept.conf_digest, DIGEST_BYTES) == 0)
		return;
	if (reloaded || !sodium_is_zero(pending->kept.conf_digest, DIGEST_BYTES))
		pending->kept.changes |= PENDING_SETTINGS;
	memcpy(pending->kept.conf_digest, digest, DIGEST_BYTES);
	save(pending);
}

bool pending_has(const struct pending *pending, unsigned changes)
{
	return pending->kept.changes & changes;
}

void pending_clear(struct pending *pending)
{
	pending->kept.changes = 0;
	save(pending);
}
