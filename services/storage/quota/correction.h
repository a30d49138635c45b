/*
 * What a user's usage is set to after a recount. Pure.
 *
 * Sites keep running while they are counted, and a hostile one may move files out of the
 * counter's way. So everything is counted twice, with a pause in which the data nodes exchange
 * their changes.
 *
 * 1. A count is exact if nothing of the user has changed from the first count to the end.
 * 2. Only an exact count lowers a usage, and only on an operator's request: files that are deleted
 *    but still open cannot be counted.
 * 3. A usage that stays negative is raised to the lower of the two counts, exact or not.
 */
#ifndef SUPERVISOR_SERVICES_QUOTA_CORRECTION_H
#define SUPERVISOR_SERVICES_QUOTA_CORRECTION_H

#include "services/storage/quota/recount_walk.h"

struct amount {
	int64_t bytes, files;
};

struct recount {
	struct count first, second;
	struct amount between, after; /* the kernel's usage before and after the second count */
};

bool correction_is_exact(const struct recount *recount);
/* `after`, if there is nothing to correct. */
struct amount correction_of(const struct recount *recount, bool may_lower);

#endif
