/*
 * What the probes say about the paths to the other nodes. Pure.
 *
 * Peers get full-size probes, and small ones too when those are lost. With a wrong MTU only small
 * ones arrive, and with a blocked port none. Gossip works in both cases, while NFS and DRBD hang.
 */
#ifndef SUPERVISOR_SERVICES_NETWORK_PATHS_H
#define SUPERVISOR_SERVICES_NETWORK_PATHS_H

#include <stddef.h>
#include <stdint.h>

#define PATH_MTU_MIN	    1280
#define PATH_MTU_MAX	    9000
#define PATH_ROUNDS	    5  /* in a row, so that ordinary loss decides nothing */
#define PATH_BLOCKED_ROUNDS 30 /* time for several handshakes */

struct path {
	const char *role;		      /* of the peer */
	bool small, full;		      /* acknowledged in this round */
	bool alive;			      /* by gossip; needed only while the peer is silent */
	bool confirmed;			      /* a full-size packet has passed */
	unsigned silent, only_small, blocked; /* rounds */
};

enum paths_verdict {
	PATHS_UNKNOWN,
	PATHS_GOOD,   /* most live peers get full-size packets, or there is none */
	PATHS_BROKEN, /* most do not, even at the smallest MTU */
};

/* Ends a round. It may lower *mtu, which is that of the packets on the card. */
enum paths_verdict paths_judge(struct path *paths, size_t count, uint32_t *mtu);
bool path_is_broken(const struct path *path);
/* Before paths_judge(), on a data node: fence_facts.unreached by this round's responses. */
uint32_t paths_unreached(const struct path *paths, size_t count);
/* Whether the paths to all live data, php or web nodes are broken, its own role aside. A node then
 * cannot do its part for any site. */
bool paths_miss_a_role(const struct path *paths, size_t count, const char *own_role);

#endif
