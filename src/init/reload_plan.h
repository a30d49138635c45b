/*
 * What a new configuration makes of what runs, before anything of it is done: computed from both
 * alone, so that somebody who only asks (`reload --check`) hears what a reload then does.
 */
#ifndef SUPERVISOR_INIT_RELOAD_PLAN_H
#define SUPERVISOR_INIT_RELOAD_PLAN_H

#include "src/init/supervise.h"

enum reload_change {
	RELOAD_NOTHING,
	RELOAD_STARTED,	  /* new, or not on request only any more */
	RELOAD_RESTARTED, /* described otherwise; or cluster.conf was changed, and it reads that */
	RELOAD_STOPPED,	  /* gone from the configuration, or on request only from now on */
	RELOAD_UPDATED,	  /* described otherwise, but not so that it has to restart now */
	RELOAD_ADDED,	  /* new, but not to be started now */
	RELOAD_REMOVED,	  /* gone from the configuration; nothing of it ran */
	RELOAD_RELOADED,  /* what it reads was changed: asked to read it again */
	RELOAD_LATER,	  /* … reads it when it starts next */
	RELOAD_CHANGES
};

struct reload_step {
	int old; /* present index, -1: it is new */
	bool wanted;
	enum reload_change change;
	unsigned follows; /* from what it reads: bits 1 << RESTARTED, RELOADED, LATER */
};

struct reload_plan {
	struct config *config;
	size_t count; /* its services, then those who have to stop first */
	struct reload_step step[SERVICES_MAX];
};

/* Why it may not be goes to `report`: then the plan means nothing. */
void reload_plan_make(const struct supervisor *supervisor, struct config *config,
		      struct reload_plan *plan, struct config_report *report);
/* The same process does for both. */
bool reload_same_process(const struct service_def *a, const struct service_def *b);

#endif
