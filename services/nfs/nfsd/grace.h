/*
 * When the grace period of an NFS server need not wait any longer. The kernel ends it when all
 * clients that were there have reclaimed; one that died with the server, or before, never does, and
 * would keep all others from new locks for the whole period.
 *
 * A client is waited for unless it is gone: its node is dead or has left, as the gossip has it, and
 * has no connection to this server either. The gossip is a hint only, and a connection says more:
 * who is taken for dead but reaches us has GRACE_LEAST_MS to show it, several times what a living
 * client needs to be back. Then it is as if it had been silent for the whole period: it must take
 * its locks anew, and is told so.
 *
 * Pure but for grace_connected(), which reads /proc/net/tcp.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_GRACE_H
#define SUPERVISOR_SERVICES_NFSD_GRACE_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "services/nfs/nfsd/records.h"
#include "src/config/cluster.h"

/* Since the start; a client's first try may get lost, its second not. */
#define GRACE_LEAST_MS 2500
#define GRACE_LOOK_MS  500 /* how often connections are looked at while somebody seems gone */

struct grace {
	const struct cluster *cluster;
	bool dead[CLUSTER_NODES_MAX]; /* by index in the cluster file, as the gossip has it */
	uint64_t start_ms;
};

/* The node whose client goes by this name; NULL: cannot be told. Linux names its clients
 * "Linux NFSv4.2 HOST", with an identifier and a slash before HOST if it was given one
 * (fs/nfs/nfs4proc.c). */
const struct cluster_node *grace_node(const struct grace *grace, const uint8_t *name,
				      size_t length);

enum grace_verdict {
	GRACE_WAIT, /* for a client that may come yet */
	GRACE_LOOK, /* for nobody but clients that seem gone, and it is too early to say so */
	GRACE_END,  /* only clients that are gone have not reclaimed */
};

/* `connected`: does this node have a connection to the server? */
enum grace_verdict grace_judge(const struct grace *grace, const struct records *records,
			       uint64_t now_ms, bool (*connected)(const struct cluster_node *node));

/* Whether there is a connection between the node and NFS in the present network namespace. */
bool grace_connected(const struct cluster_node *node);

#endif
