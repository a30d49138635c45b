/*
 * The changes that lighttpd has not been told of. They are also kept in the directory `place`, so a
 * restart of this service forgets none.
 */
#ifndef SUPERVISOR_SERVICES_HTTPS_PENDING_H
#define SUPERVISOR_SERVICES_HTTPS_PENDING_H

#include <stdint.h>
#include <sys/stat.h>

#include "src/config/service.h"

enum {
	PENDING_CERTIFICATES = 1,
	PENDING_SETTINGS = 2,
	PENDING_NEEDED = 4, /* beside the first: browsers warn without one of them */
};

struct pending {
	const char *place;
	struct stat conf_seen;
	struct {
		uint8_t changes;		   /* PENDING_… */
		uint8_t conf_digest[DIGEST_BYTES]; /* 0: not seen yet */
	} kept;
};

/* False: nothing was kept, as after a boot. */
bool pending_load(struct pending *pending, const char *place);
void pending_add_certificate(struct pending *pending, bool needed);
/* Looks for new text in lighttpd's configuration, which is also rewritten at each of its starts.
 * The first text seen is new only if the supervisor has just `reloaded`. */
void pending_check_settings(struct pending *pending, bool reloaded);
bool pending_has(const struct pending *pending, unsigned changes);
void pending_clear(struct pending *pending);

#endif
