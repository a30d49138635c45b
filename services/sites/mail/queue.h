/* Gives the messages of one site's queue (folder.h) to the relay. */
#ifndef SUPERVISOR_SERVICES_MAIL_QUEUE_H
#define SUPERVISOR_SERVICES_MAIL_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#include "services/sites/mail/folder.h"
#include "services/sites/mail/post.h"
#include "src/site/site.h"

#define QUEUE_RETRY_MS (5 * 60 * 1000ULL) /* between two attempts for one message */

/* A short spell of work for one site, after which it is another site's turn. */
struct turn {
	const struct cluster_share *site;
	const struct mail_relay *relay;
	const char *password;
	uint32_t attempts;   /* at most; 0: only count the messages */
	bool retries;	     /* false: new messages only */
	uint64_t started_ms; /* of the service: what was tried before is due at once */
	int stop;	     /* the turn ends when this becomes readable */
};

struct turn_report {
	uint32_t taken, refused, deferred, waiting;
	bool more;	/* messages are due that this turn did not get to */
	bool responded; /* the relay, to at least one message */
	bool no_relay;	/* the last attempt ended so */
	bool overfull;	/* more than QUEUE_FILES_MAX files */
	bool failed;	/* the folder cannot be read or changed; the log says why */
	char response[POST_RESPONSE_BYTES]; /* to the last attempt; "": there was none */
};

/* Sends new messages first, oldest first, then those that are due again. */
struct turn_report queue_run(const struct turn *turn, int folder);

#endif
