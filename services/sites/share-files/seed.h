/*
 * What a new share holds at first: a copy of its `seed`, a directory of the image.
 *
 * The share's directory is there at once, and empty, so that nobody waits for the copy. The copy is
 * made beside the shares, out of reach of clients, and moved in when it is whole and on the disk:
 *
 *	ROOT/.filling/SHARE/new     the share's directory, until it has its owner
 *	ROOT/.filling/SHARE/seed    the seed is due; as much of it as is copied
 *	ROOT/.filling/SHARE/whole   all of it, being moved into the share
 *	ROOT/.filling/SHARE/held@NODE  that node has the lock, or died with it
 *
 * Whatever interrupts it, the next call goes on there. Only one node may fill a share with its
 * seed.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_SEED_H
#define SUPERVISOR_SERVICES_SHARE_FILES_SEED_H

#include "src/site/site.h"
#include "src/site/tree_copy.h"

#define FILLING ".filling" /* beside the shares: what is on its way into them */

/* Makes the directory of a share that has none, and notes that its seed is due. -1 with errno. */
int seed_make_share(int root_fd, const struct cluster_share *share, const struct tree_owner *owner);
bool seed_is_due(int root_fd, const char *share_name);
/* It takes a moment only: worth waiting for before the share is served. */
bool seed_is_small(const struct cluster_share *share);
/* Copies what is due, and moves it in, unless another process of this node is at it. Says how far
 * it is, and why it failed (-1). */
int seed_fill(int root_fd, const struct cluster_share *share, gid_t group);

/*
 * ROOT/.filling/SHARE, for one process of this node at a time. -1 with errno: EWOULDBLOCK when
 * another one has it.
 */
int seed_lock(int root_fd, const char *share_name);
/* The same, but it waits: share-files takes the lock briefly at each request. */
int seed_lock_soon(int root_fd, const char *share_name, uint32_t wait_ms);
void seed_unlock(int root_fd, int filling_fd, const char *share_name);

#endif
