/*
 * When a site's certificate is ordered, and with which names. Pure.
 *
 * 1. An order is due while the certificate lacks a name that leads here (reach.h), in the last third
 *    of its life, at the time that the authority suggests, and when an operator asks for it.
 * 2. A name that leads elsewhere is not added, except once after an operator's request.
 * 3. A name that cannot be checked, or that the authority has refused, is added only by a spare
 *    order (pace.h). So is any order without a name that leads here.
 * 4. A refusal pauses that name, for twice as long each time. The next stage of the certificate's
 *    life and an operator's request end a pause, unless the authority has set its time.
 * 5. An order has all of the site's names that the certificate has. It waits for those that are
 *    paused, and for a wildcard, until the last ninetieth of the certificate's life.
 * 6. But it leaves out a name that the authority refuses and that does not lead here: after a day,
 *    or on an operator's request. If the name leads elsewhere, also for a new one that leads here.
 * 7. The implied name (www. before the site's) often has no DNS. Its pause grows to a month, and
 *    it is ordered alone only if it leads here.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_RENEWAL_H
#define SUPERVISOR_SERVICES_CERTIFICATES_RENEWAL_H

#include <time.h>

#include "services/web/certificates/reach.h"
#include "services/web/certificates/response.h"

#define DAY_S		  86400L
#define RENEWAL_NAMES_MAX 100 /* of an order: the limit of Let's Encrypt */

/* Stored. */
enum pause_cause {
	PAUSE_NONE,
	PAUSE_UNREACHED, /* refused, but never while it led here */
	PAUSE_REFUSED,
	PAUSE_LIMIT, /* the authority has set `until` */
	PAUSE_COUNT
};

/* It stays after its end, until an order succeeds. */
struct pause {
	enum pause_cause cause;
	time_t first, last; /* refusal */
	time_t length, until;
};

struct host {
	char *name;
	bool implied;
	bool covered;  /* by the present certificate, which may have expired */
	bool led_away; /* to another server, since its site is arriving */
	struct reach reach;
	time_t since;		 /* when the result of its check last changed */
	time_t checked, fetched; /* in DNS; completely. 0: it is due, and the site waits for it */
	struct pause pause;
};

struct renewal {
	struct host *host;
	size_t host_count;
	time_t from, until; /* of the present certificate; 0: there is none */
	time_t advised;	    /* by the authority; 0: no advice */
	time_t requested;   /* the last `certificate renew` */
	bool forced;	    /* that has not been carried out */
	time_t ordered;	    /* the last order, however it ended */
	struct pause pause; /* after a refusal that named no name */
};

enum renewal_step {
	STEP_CHECK, /* of its names */
	STEP_ORDER,
	STEP_RETRY,
	STEP_WAIT_FOR_DNS,
	STEP_REPLACE, /* an operator must: no order can have the certificate's names */
	STEP_RENEW,
	STEP_NONE, /* no name can be ordered */
};

/* Orders go by rank, and then by renewal.ordered. */
enum renewal_rank {
	RANK_FORCED,
	RANK_URGENT,
	RANK_NEW_NAME,
	RANK_DUE,
	RANK_SPARE_URGENT, /* from here on, spare orders */
	RANK_SPARE_DUE,
	RANK_SPARE,
};

struct renewal_plan {
	enum renewal_step step;
	time_t at;		    /* of STEP_RETRY, STEP_REPLACE and STEP_RENEW */
	const struct host *awaited; /* rule 5; NULL: no order waits for a name */
	const char *replaced;	    /* of STEP_REPLACE: the name that would be lost */
	bool too_many;		    /* a name has no room in the order */
	/* Of STEP_ORDER. */
	enum renewal_rank rank;
	bool forced;
	struct host *host[RENEWAL_NAMES_MAX];
	size_t count;
};

/* Whether an authority can validate it by HTTP: no wildcard, no address. */
bool renewal_can_order(const char *name);
/* When the next stage of the certificate's life begins; 0: never. */
time_t renewal_next_stage(const struct renewal *renewal, time_t now);
/* `names_max`: at most RENEWAL_NAMES_MAX. */
void renewal_plan(const struct renewal *renewal, size_t names_max, time_t now,
		  struct renewal_plan *plan);

/* The result of a check. */
void renewal_checked(struct renewal *renewal, struct host *host, const struct reach *reach,
		     time_t now);
/* The results of an order. Call this one before the new certificate is read. */
void renewal_issued(struct renewal *renewal, const struct renewal_plan *plan);
/* For REFUSAL_ORDER, REFUSAL_NAME and REFUSAL_DOMAIN. */
void renewal_refused(struct renewal *renewal, const struct renewal_plan *plan,
		     const struct refusal *refusal, time_t now);
/* Another site has met the limit of a domain: this one adds no name of it. */
void renewal_limit_domain(struct renewal *renewal, const struct refusal *refusal, time_t now);

/* Begins the next pause of the authority as a whole. */
void pause_authority(struct pause *pause, const struct refusal *refusal, time_t now);
bool pause_lasts(const struct pause *pause, time_t now);

#endif
