/*
 * Why something waits or is frozen, as one chain in words: from a service over what it requires, or
 * the condition that does not hold, to the lease, the voters or the storage behind that, and what
 * an operator can do.
 */
#ifndef SUPERVISOR_INIT_WHY_H
#define SUPERVISOR_INIT_WHY_H

#include "src/init/cluster.h"
#include "src/init/supervise.h"

#define WHY_LINES_MAX  (SERVICES_MAX + 48) /* an alarm of each service, and the rest */
#define WHY_TEXT_BYTES 280

struct why_line {
	uint32_t depth;	   /* it is because of this that the line above it is so */
	const char *about; /* "service", "lease", … */
	char name[SERVICE_NAME_BYTES];
	char text[WHY_TEXT_BYTES];
	const char *alarm; /* in place of text, which is too short for one; NULL: no alarm */
};

struct why {
	size_t count; /* further lines are left out */
	struct why_line line[WHY_LINES_MAX];
};

/* Of one service; it may be well. */
void why_service(const struct supervisor *supervisor, uint16_t index, struct why *why);
/* Of all that waits here, but for leases that another node holds; no line: nothing does. */
void why_all(const struct supervisor *supervisor, struct why *why);
/* Why nobody holds a lease, or why this node could not: one line, "" if neither. Returns text. */
const char *why_lease(const struct supervisor *supervisor, const struct lease_view *lease,
		      char *text, size_t bytes);
/* "2 of 5 voters are alive, 3 are needed; not alive: php1 web1". Returns text. */
const char *why_quorum(char *text, size_t bytes);
/* Of a campaign: what each voter said. "yes", "no", "silent", "no vote". */
const char *why_vote(size_t voter_index, size_t voter_place);

#endif
