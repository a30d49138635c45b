/* Changes of the cluster file that would cut a node off, so that nobody could undo them. */
#ifndef SUPERVISOR_SERVICES_NETWORK_LOCKOUT_H
#define SUPERVISOR_SERVICES_NETWORK_LOCKOUT_H

struct cluster;

/* The reason, valid until the next call; NULL: none. `force` allows what may be right. */
const char *network_lockout(const struct cluster *old, const struct cluster *new, bool force);

#endif
