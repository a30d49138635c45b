/*
 * RUN/cluster/cluster.conf: what the supervising process has read, and so what its workers go by.
 * The file itself may be another one already, and a cage would keep them from that: Landlock knows
 * files, and editors put a new one in an old one's place. A directory lets new ones in.
 */
#ifndef SUPERVISOR_INIT_CLUSTER_COPY_H
#define SUPERVISOR_INIT_CLUSTER_COPY_H

#include "src/init/supervise.h"

/* Without a cluster there is none. -1 with errno: the old copy stays. */
int cluster_copy_write(const char *run_dir, const struct config *config);

#endif
