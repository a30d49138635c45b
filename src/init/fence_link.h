/*
 * What follows from the agreement of the two data nodes for this one: the fence worker (service
 * `fence`) is shown it, and a node that has lost is reset. What the worker reports of DRBD goes to
 * the gossip process. Only cluster.c and links.c use it.
 */
#ifndef SUPERVISOR_INIT_FENCE_LINK_H
#define SUPERVISOR_INIT_FENCE_LINK_H

#include "src/init/supervise.h"

void fence_link_opened(struct supervisor *supervisor, struct instance *fence);
/* cluster_view()->state.fence is new. */
void fence_link_follow(struct supervisor *supervisor);
/* Shows the worker how things are, if that is another way than before. */
void fence_link_show(struct supervisor *supervisor);

#endif
