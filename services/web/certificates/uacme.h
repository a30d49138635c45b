/*
 * One run of Debian's uacme. It parses what the authority sends, so it runs as a user of its own,
 * without a capability, and reaches no file but the system's and those in UACME_WORK. That user has
 * the number of the service's group; with group 0 uacme stays root.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_UACME_H
#define SUPERVISOR_SERVICES_CERTIFICATES_UACME_H

#include "services/web/certificates/challenge.h"
#include "services/web/certificates/order.h"

#define UACME_WORK	    ORDER_PLACE "/work"
#define UACME_ARGUMENTS_MAX 6

struct uacme_result {
	char output[16384];		 /* its first messages; they are in the log too */
	char host[CHALLENGE_TEXT_BYTES]; /* whose challenge failed or had no end; or "" */
};

/* Makes UACME_WORK, with a copy of the account's key, and the hook. False: the log says why. */
bool uacme_prepare(const char *account_key);
/* Writes a file below UACME_WORK that uacme can read and not replace. Likewise. */
bool uacme_give(const char *path, const char *text);
/* `argument`: those after the common options, ended by NULL. Whether it ended well. */
bool uacme_run(const struct order *order, const char *const argument[],
	       struct uacme_result *result);

#endif
