/*
 * The end of a shutdown on a node of a cluster: who goes last. The fence worker stops when nobody
 * writes any more: until then DRBD may have a question. The gossip process goes last of all: a
 * lease is let go before the siblings are told that this node leaves, and a data node that is said
 * to be gone while its disk is still connected would be cut off.
 */
#ifndef SUPERVISOR_INIT_WIND_UP_H
#define SUPERVISOR_INIT_WIND_UP_H

#include "src/init/supervise.h"

/* Nothing is wanted any more but these two, each for as long as it is, and what they require. */
void wind_up_begin(struct supervisor *supervisor);
/* At the end of supervise_settle(): stops the next of them, if it is time to. */
void wind_up_follow(struct supervisor *supervisor);

#endif
