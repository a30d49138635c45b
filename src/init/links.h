/*
 * The helper processes with a channel: gossip, log and fence. Each is a service like any other;
 * only what travels over its channel is known in cluster.h, log_link.h and fence_link.h.
 */
#ifndef SUPERVISOR_INIT_LINKS_H
#define SUPERVISOR_INIT_LINKS_H

#include "src/init/supervise.h"

/* Finds these services after the set has changed; one that is leaving counts no more. */
void links_find(struct supervisor *supervisor);
/* A service with `channel = yes` was started. */
void links_opened(struct supervisor *supervisor, struct instance *instance);
/* The process of any service is gone. It may have closed its channel before. */
void links_closed(struct supervisor *supervisor, struct instance *instance);

/*
 * A gossip process that has been silent for three seconds is asked whether it is there; one that
 * has not answered six seconds later is killed, to be started anew. False: for all that, its
 * successors are silent, too, and the hardware watchdog is to be left to reset the machine. One
 * that does not run is the matter of its own service file, and of status.
 */
bool links_alive(void);

#endif
