/*
 * A new configuration under running services. It is loaded and checked whole; a wrong one changes
 * nothing. Then only what changed is touched:
 *
 *   - who is described as before keeps its process; keys that are the supervising process's own
 *     business (dependencies, timeouts, restarts, checks) count from now on;
 *   - who is described otherwise is stopped by its old definition, and started by the new one;
 *   - who is new starts;
 *   - who is gone from it is stopped, and leaves the set once it is at rest.
 *
 * Indices follow the new configuration; those who leave stand behind its services. What still runs
 * by an old definition keeps the order of that on its way down: what it required, wanted or came
 * after there goes later than it, as far as that does not contradict the new one.
 */
#ifndef SUPERVISOR_INIT_RELOAD_H
#define SUPERVISOR_INIT_RELOAD_H

#include "src/init/reload_plan.h"

#define RELOAD_LINES_MAX (3 * SERVICES_MAX)

struct reload_outcome {
	size_t kept; /* services that nothing was done about */
	size_t count;
	struct {
		enum reload_change what;
		char name[SERVICE_NAME_BYTES];
	} line[RELOAD_LINES_MAX];
	char warning[CONFIG_FINDING_BYTES]; /* it is accepted, but needs a person; "": none */
	struct config_report findings;	    /* why it was refused */
	bool put_off; /* not refused: ask again when verify_running() is false */
};

/* Loads the configuration anew. 0; -1: refused, nothing was changed. reload_outcome() tells more,
 * until the next attempt. */
int reload(struct supervisor *supervisor);
/* The same where nobody would ask again. reload_if_owed() does that, once in each turn. */
void reload_unasked(struct supervisor *supervisor);
void reload_if_owed(struct supervisor *supervisor);
/*
 * The same, if an operator is about to restart the gossip process, and cluster.conf or node.conf
 * says something else than it did: so those of the first release had a new key count, or a lost
 * node's no more. Brings *index up to date; false: there is no such service any more.
 */
bool reload_before_restart(struct supervisor *supervisor, uint16_t *index);
/*
 * What it would do, told by reload_outcome() likewise; nothing is changed. `with`: a file below the
 * configuration's directory, to be taken as cluster.conf, or a directory there, in the place of the
 * whole; NULL: what there is.
 */
int reload_check(struct supervisor *supervisor, const char *with);
/*
 * A pool gets `members` members (1 to POOL_MEMBERS_MAX), 0: as many as its file says; nobody else
 * is touched: refused when the files were changed since they were loaded. A reload keeps the size.
 */
int reload_scale(struct supervisor *supervisor, const char *pool, size_t members);
/*
 * Starts and stops the services of sites as AWAKE_LIST says. It leaves reload_outcome() alone.
 * Returns NULL, or why nothing was changed.
 */
const char *reload_awake(struct supervisor *supervisor);
const struct reload_outcome *reload_outcome(void);
/* "restarted", … */
const char *reload_change_name(enum reload_change what);

/* For supervise.c. A service is at rest in a restart: its next definition counts. */
void reload_use_next(struct supervisor *supervisor, uint16_t index);
/* Before each round of decisions: who has to leave and is at rest leaves; brings node[] up to
 * date. */
void reload_settle(struct supervisor *supervisor);

#endif
