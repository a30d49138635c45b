/*
 * What the authority has responded, from uacme's messages. uacme shows the header Retry-After only
 * at its highest verbosity, so most of its messages are dropped here. Pure.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_RESPONSE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_RESPONSE_H

#include <time.h>

#include "src/site/site.h"

/* All zero at first. */
struct response {
	char text[16384]; /* the messages since the last HTTP response, for the log */
	long status;	  /* of that response; 0: there was none */
	char retry_after[40];
	/* Private. */
	enum { RESPONSE_KEPT, RESPONSE_HEADERS, RESPONSE_DROPPED } message;
	char line[4096];
	size_t line_length;
};

enum refusal_scope {
	REFUSAL_ORDER, /* no more is known */
	REFUSAL_NAME,
	REFUSAL_DOMAIN, /* `name` and all names below it, of any site */
	REFUSAL_SIZE,	/* an order may have no more than `names_max` */
	REFUSAL_ALL, /* whatever is ordered: no response, no account, or a limit of the account */
};

struct refusal {
	enum refusal_scope scope;
	const char *name; /* points into the order's names */
	size_t names_max;
	time_t retry; /* of a rate limit: when it ends; else 0 */
};

/* Takes the next piece of uacme's output. */
void response_add(struct response *response, const char *bytes, size_t count);
/* Not for a failed challenge: that message quotes the site's server. */
struct refusal response_refusal(const struct response *response, const struct words *names,
				time_t now);
/* The time to renew that the authority suggests (RFC 9773). False: it has named none. */
bool response_window(const struct response *response, time_t *start, time_t *end);

#endif
