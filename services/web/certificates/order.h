/* Certificates of an authority that speaks ACME (RFC 8555), by Debian's uacme. */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_ORDER_H
#define SUPERVISOR_SERVICES_CERTIFICATES_ORDER_H

#include "services/web/certificates/response.h"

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

enum order_end { ORDER_DONE, ORDER_REFUSED, ORDER_ABANDONED /* to another node */ };

/* Gets a certificate for these names, with a new key, into the file `path`. The log says why it did
 * not. ORDER_REFUSED sets *refusal. */
enum order_end order_get(const struct order *order, const struct words *names, const char *path,
			 struct refusal *refusal);
/*
 * Asks when to renew the certificate in `path` (ARI, RFC 9773), which has that name. Orders nothing.
 * *advised 0: there is no advice. False: the authority could not be asked.
 */
bool order_advice(const struct order *order, char *name, const char *path, time_t *advised);

/* The hook: METHOD TYPE IDENTIFIER TOKEN RESPONSE. See challenge.h. */
int order_hook(int argc, char **argv);

#endif
