/*
 * Checks the sites' host names (reach.h), each in an unprivileged child.
 *
 * A name that leads here is checked each hour. Another one is looked up every three minutes, and its
 * server is asked again when its addresses change, or after a quarter of an hour. Both happen
 * sooner while the result is new. The names of an arriving site are looked up in each round, unless
 * there are hundreds: the site goes live by the result.
 *
 * Slow servers delay few others: a site has one check at a time, the sites take turns, and servers
 * that were asked before get only a quarter of the children.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_CHECKS_H
#define SUPERVISOR_SERVICES_CERTIFICATES_CHECKS_H

#include <poll.h>

#include "services/web/certificates/state.h"

#define CHECKS_MAX 32 /* at a time */

struct check {
	pid_t pid; /* 0: the place is free */
	int result;
	uint64_t end_ms;
	bool complete, repeats; /* it asks the server in any case; which was asked before */
	char site[NAME_BYTES], host[256];
};

/* All zero at first. */
struct checks {
	struct check check[CHECKS_MAX];
	size_t turn;
};

/* Takes the results that are there, and starts the checks that are due. Never waits. Returns whether
 * a site's plan may have changed. */
bool checks_step(struct checks *checks, struct state *state);
/* Sets what to wait for before the next step. */
void checks_poll(const struct checks *checks, struct pollfd wait[CHECKS_MAX]);
void checks_stop(struct checks *checks);

#endif
