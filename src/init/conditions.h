/*
 * The conditions of services (`when =`), and what follows from the services for the leases: which
 * of them this node could hold. Both are looked at in each supervise_settle(), and so after every
 * word of the gossip process: nothing is asked for in between.
 */
#ifndef SUPERVISOR_INIT_CONDITIONS_H
#define SUPERVISOR_INIT_CONDITIONS_H

#include "src/init/supervise.h"
#include "src/service/candidate.h"

/* Whether all conditions of a service's definition hold now. */
bool conditions_hold(const struct supervisor *supervisor, const struct service_def *def);
/* Likewise; or they held, it runs, and is to go on for a while (`linger`): once it
 * has ended, it is not begun again. */
bool conditions_linger(struct supervisor *supervisor, uint16_t index);
/* The first that does not, as the file says it; NULL: they all hold. */
const struct condition *conditions_missing(const struct supervisor *supervisor,
					   const struct service_def *def);
/* Likewise, without those of one kind. */
const struct condition *conditions_missing_besides(const struct supervisor *supervisor,
						   const struct service_def *def,
						   enum condition_kind kind);
/* After all decisions are taken: tells of each lease whether this node could hold it, and whether
 * anything under it runs. */
void conditions_tell_leases(struct supervisor *supervisor);
/* When patience with a holder that is not fit is over, 0: never. */
uint64_t conditions_next_ms(const struct supervisor *supervisor);
/* Why this node is not fit for the lease: of its services, as judged last. */
const struct candidate *conditions_candidate(const char *lease);

#endif
