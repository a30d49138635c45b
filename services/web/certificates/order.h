/* Certificates of an authority that speaks ACME (RFC 8555), by Debian's uacme. */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_ORDER_H
#define SUPERVISOR_SERVICES_CERTIFICATES_ORDER_H

#include <stdbool.h>

#include "src/site/site.h"

/* By a link of this name uacme starts this program, as its hook. */
#define ORDER_HOOK_NAME "acme-hook"
#define ORDER_PLACE	"/run/certificates"

struct order {
	const char *authority; /* the address of its directory */
	const char *contact;   /* whom it writes to; NULL: nobody */
	const char *binding;   /* to an external account, KEYID:KEY; NULL: none */
	const char *store;
	/* Called each second meanwhile. False: another node has taken over. */
	bool (*may_go_on)(void *owner);
	void *owner;
};

enum order_end {
	ORDER_DONE,
	ORDER_REFUSED, /* of these names */
	ORDER_SILENT,  /* whatever is asked: no answer, or no account with it */
};

/* Which of a site's host names an authority can be asked for by http: no wildcards, no addresses.
 * In the arena; false: out of memory. */
bool order_names(struct arena *arena, const struct words *names, struct words *out);

/*
 * Gets a certificate for these names, with a new key, into the file `path`. The log says why it did
 * not. *refused: the one of `names` that it failed at; NULL if that is not known.
 */
enum order_end order_get(const struct order *order, const struct words *names, const char *path,
			 const char **refused);
/* The one of `names` that the authority will not issue for, by uacme's messages; or NULL. */
const char *order_rejected_name(const char *messages, const struct words *names);

/* The hook: METHOD TYPE IDENTIFIER TOKEN RESPONSE. See challenge.h. */
int order_hook(int argc, char **argv);

#endif
