/*
 * A certificate with its key: one file in PEM, in which the first certificate is the key's, and
 * those of its authorities may follow. Looked into and made by OpenSSL's own program.
 *
 * A site may have several, STORE/KIND/SITE.pem; STORE/SITE.pem is a link to the one that visitors
 * see (docs/reference/formats.md, "Where certificates are stored").
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_PAIR_H
#define SUPERVISOR_SERVICES_CERTIFICATES_PAIR_H

#include <stddef.h>
#include <time.h>

#include "src/base/arena.h"
#include "src/site/site.h"

#define PAIR_STORE	"/data/" CERTIFICATES /* on data nodes */
#define PAIR_BYTES_MAX	(256 * 1024)
#define PAIR_PATH_BYTES 512
#define PAIR_WHY_BYTES	256

/* In the order in which a site takes them. */
enum pair_kind { PAIR_OWN, PAIR_ACME, PAIR_SELF_SIGNED, PAIR_KINDS };

struct pair {
	struct words names;
	char issuer[128];
	time_t from, until;
};

/* STORE/KIND/SITE.pem */
void pair_path(char path[PAIR_PATH_BYTES], const char *store, const char *site,
	       enum pair_kind kind);
/* STORE/acme/SITE.renew: while it is there, an operator wants a new certificate. */
void pair_renewal_path(char path[PAIR_PATH_BYTES], const char *store, const char *site);
extern const char *const pair_kinds[PAIR_KINDS]; /* names of their directories */

/* False: `why` says what is wrong with it. Whether its time has come, or is over, is not asked. */
bool pair_read(struct arena *arena, const char *path, struct pair *pair, char why[PAIR_WHY_BYTES]);
/* The same, but faster: the key is not looked at. */
bool pair_read_certificate(struct arena *arena, const char *path, struct pair *pair);
/* Whether browsers take it for that host; "*.NAME" is covered by itself alone. */
bool pair_covers(const struct pair *pair, const char *host);

/* A key, and a certificate for all these names that nobody has signed but itself, in a file that
 * only root reads. -1 with a message printed. */
int pair_make(const char *path, const struct words *names);

/* A new key, and a request for a certificate of it for these names: PEM, in the arena. */
bool pair_make_request(struct arena *arena, const struct words *names, const char **key,
		       const char **request);
/* A new key for an ACME account, likewise. NULL with a message printed. */
char *pair_make_account_key(struct arena *arena);

/* Such a file, whole from its first moment. -1 with a message printed; `group`, if it is not 0, may read it too. */
int pair_write(const char *path, const char *text, size_t length, gid_t group);

/* "2026-12-22" */
const char *pair_day(time_t time, char day[16]);

#endif
