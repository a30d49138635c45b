/* Who of the cluster is dead, as this node's supervising process is told by the gossip: what
 * `supervisor members --watch` shows, for one that waits for other things too. */
#ifndef SUPERVISOR_SERVICES_NFSD_MEMBERS_H
#define SUPERVISOR_SERVICES_NFSD_MEMBERS_H

#include <stdbool.h>

#include "src/config/cluster.h"

/* A descriptor that becomes readable when there is news, at first all members' present states; -1
 * with a message printed. The caller closes it. */
int members_watch(void);
/* Takes the news into `dead`, by index in the cluster file: who is dead or has left. -1: there will
 * be no more; close it. */
int members_read(int fd, const struct cluster *cluster, bool dead[CLUSTER_NODES_MAX]);

#endif
