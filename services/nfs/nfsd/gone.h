/*
 * Clients that died: what they have locked the kernel keeps until they have been silent for
 * `nfs-lease`, and whoever wants it waits as long. Here they are given up within seconds.
 *
 * Three things must come together. The gossip takes the client's node for dead, or says that it has
 * left: a hint only. It has asked this server for nothing for GONE_SILENT_S, where a living client
 * asks every two seconds (share@). And its kernel does not answer either. A node that is cut off,
 * or hangs, for that long is in the same position: its locks are lost, and its programs are told so
 * by an error; what they have open without a lock goes on.
 *
 * Of another boot of the node the kernel learns by itself: when that mounts, the earlier client is
 * forgotten.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_GONE_H
#define SUPERVISOR_SERVICES_NFSD_GONE_H

#include <netinet/in.h>
#include <stdbool.h>

#include "src/config/cluster.h"

#define GONE_SILENT_S 3	  /* whoever writes what a dead node has read waits as long, too */
#define GONE_LOOK_MS  500 /* how often it is looked while there are clients of a dead node */

struct gone_client {
	struct in_addr address;
	long silent_s; /* since its last request was answered */
};

/* Pure: what the kernel says of one client (fs/nfsd/nfs4state.c, client_info_show()). False: it is
 * none that can be told apart. */
bool gone_read(const char *info, struct gone_client *client);

/*
 * Gives up who is gone, of the server whose control filesystem is mounted at `control`. `dead`: by
 * index in the cluster file, as the gossip has it. Milliseconds until it has to be looked again;
 * -1: not before there is news of the members.
 */
int gone_look(const char *control, const struct cluster *cluster, const bool *dead);

#endif
