/*
 * The message that tells a site's `mail-from` what one turn has given up. Pure.
 *
 * Only an operator chooses its recipient. It is never queued, so it causes no further bounce. It has
 * no text of the failed messages: a relay would refuse it for the same reason.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_BOUNCE_H
#define SUPERVISOR_SERVICES_MAIL_BOUNCE_H

#include <stdio.h>
#include <time.h>

#include "services/sites/mail/folder.h"
#include "services/sites/mail/post.h"

/* All text but the name of the file is one printable line. */
struct failure {
	struct queue_entry entry;
	char to[MAIL_ADDRESS_BYTES], from[128], subject[128], why[POST_RESPONSE_BYTES];
};

void bounce_print(const struct cluster_share *site, const struct failure *failure, size_t count,
		  uint64_t now_us, FILE *to);

#endif
