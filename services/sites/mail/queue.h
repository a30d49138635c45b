/* Gives the messages of one site's queue (folder.h) to the relay. */
#ifndef SUPERVISOR_SERVICES_MAIL_QUEUE_H
#define SUPERVISOR_SERVICES_MAIL_QUEUE_H

#include <stdint.h>

#include "services/sites/mail/folder.h"
#include "services/sites/mail/post.h"
#include "src/site/site.h"

#define QUEUE_RETRY_MS (5 * 60 * 1000ULL) /* between two attempts for one message */
/* After so many refusals in a row the cause is hardly in the messages: the next ones wait. */
#define QUEUE_REFUSALS 3

/* A short spell of work for one site, after which it is another site's turn. */
struct turn {
	const struct cluster *cluster;
	const struct cluster_share *site;
	const char *password;
	uint32_t attempts;    /* at most; 0: only count the messages */
	bool retries;	      /* false: new messages only */
	bool may_bounce;      /* once, as one of the attempts */
	uint32_t refusals;    /* of this site, in a row */
	bool relay_fails;     /* for all sites: any failure lets the message wait */
	time_t requeue_since; /* what was refused since then waits again; 0: nothing */
	uint64_t started_ms;  /* of the service: what was tried before is due at once */
	int journal;
	int stop; /* the turn ends when this becomes readable */
};

/* Failures that post_is_about_message() explains count only in `refused` and `deferred`. */
struct turn_report {
	uint32_t taken, refused, deferred;
	uint32_t bounces;	    /* that were tried */
	uint32_t now[QUEUE_STATES]; /* in the folder */
	uint32_t refusals;	    /* in a row, with those before the turn */
	uint32_t failures; /* messages that failed for the first time, since one was taken */
	bool more;	   /* messages are due that this turn did not get to */
	bool responded;	   /* the relay, to at least one message */
	bool no_relay;	   /* the last attempt ended so */
	bool blocked;	   /* the last attempt failed, and the site is to pause */
	bool overdue;	   /* a message of over an hour ago was deferred again */
	bool overfull;	   /* more than QUEUE_FILES_MAX files */
	bool failed;	   /* the folder cannot be read or changed; the log says why */
	char response[POST_RESPONSE_BYTES]; /* to the last attempt; "": there was none */
};

/* Sends new messages first, oldest first, then those that are due again, then a bounce. */
struct turn_report queue_run(const struct turn *turn, int folder);

#endif
