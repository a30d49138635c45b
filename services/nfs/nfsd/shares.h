/*
 * The shares of one service address, as its server comes to serve them and ceases to: their
 * directories are looked at, marked as this node's, and the kernel is told of a change of the
 * cluster file, share by share: who uses the others is not asked anything anew.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_SHARES_H
#define SUPERVISOR_SERVICES_NFSD_SHARES_H

#include <stdint.h>

#include "services/nfs/nfsd/exports.h"
#include "services/nfs/nfsd/faults.h"

struct shares {
	const struct exports *exports;
	struct exports_refused refused; /* what exports->refused points to */
	const char *node;		/* this one's name */
	const int *channel;		/* to the kernel, by enum exports_cache */
	bool seen[CLUSTER_SHARES_MAX];
	bool changed;	     /* the kernel may have been told that there is no such share */
	uint64_t missing_ms; /* since when one has no directory or mark; 0: none */
	size_t gone_count;   /* served no more, but while clients take leave of them */
	char gone[CLUSTER_SHARES_MAX][NAME_BYTES];
	uint64_t gone_ms; /* until then; 0: there are none */
};

/*
 * Before a server starts. Its clients will repeat the requests that the last one has not finished,
 * and one of these may have ended it. So it refuses the sites that faults.h convicts, and those that
 * are suspended. A running server refuses no further site: its clients have data to write first.
 */
void shares_refuse_fatal(struct shares *shares, const struct faults *faults, int64_t now);
/* After shares_change(): exports the sites that there is no more reason to refuse. */
void shares_admit(struct shares *shares, const struct faults *faults, int64_t now);
/*
 * Looks at those that were not seen yet. Only when clients are served already, and have no more
 * questions: each look at a directory may have to wait for the other node's locks on it. Returns
 * whether all are there and marked; one that is not there is asked for after a while. No client is
 * waited for: the caller has to answer the kernel, and to stop when it is told.
 */
bool shares_look(struct shares *shares);
/* The cluster file is another one: shares->exports is of that already. */
void shares_change(struct shares *shares, const struct exports *before);
/* Refuses those that are gone, once it is time. Milliseconds until then; -1: there are none. */
int shares_refuse(struct shares *shares);

#endif
