/*
 * One run of Debian's uacme. It parses what the authority sends, so it is unprivileged, and writes
 * only below UACME_WORK.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_UACME_H
#define SUPERVISOR_SERVICES_CERTIFICATES_UACME_H

#include "services/web/certificates/challenge.h"
#include "services/web/certificates/order.h"

#define UACME_WORK	    ORDER_PLACE "/work"
#define UACME_ARGUMENTS_MAX 8

struct uacme_result {
	struct response response;
	char host[CHALLENGE_TEXT_BYTES]; /* whose challenge failed or had no end; or "" */
	bool abandoned;			 /* another node goes on */
};

/* Makes a folder for uacme's option -c, with that key, and the hook. False: the log says why. */
bool uacme_prepare(const char *folder, mode_t mode, const char *account_key);
/* Writes a file there that uacme can read and not replace. Likewise. */
bool uacme_give(const char *path, const char *text);
/* `argument`: those after the common options, ended by NULL. Whether it ended well. */
bool uacme_run(const struct order *order, const char *const argument[], uint64_t longest_ms,
	       struct uacme_result *result);

#endif
