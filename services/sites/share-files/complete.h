/*
 * Files that are complete, beside the shares, become part of a share.
 *
 *	ROOT/.filling/SHARE/unpacking@NODE   not complete yet (upload.h)
 *	ROOT/.filling/SHARE/adding@NODE      NODE moves them in; what the share has already stays
 *	ROOT/.filling/SHARE/replacing@NODE   likewise; they take the place of what the share has
 *	ROOT/.filling/SHARE/given@NODE       NODE is to replace, and has not begun
 *	ROOT/.filling/SHARE/replaced@NODE    a link: NODE has done so, and its text says how many
 *
 * A file that is replaced is replaced by the node that serves the share: its server has promised
 * clients to tell them (an NFSv4 delegation), and learns of its own node's changes only. So the
 * other data node gives it what is complete.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_COMPLETE_H
#define SUPERVISOR_SERVICES_SHARE_FILES_COMPLETE_H

#include "src/site/tree_copy.h"
#include "src/worker/worker.h"

#define COMPLETE_NAME_BYTES (NAME_BYTES + 16) /* of one of these in ROOT/.filling/SHARE */

/* The name under which `node` unpacks. Returns name. */
const char *complete_unpacking(const char *node, char name[COMPLETE_NAME_BYTES]);

/* Whoever moves in what `name` in filling_fd is, this returns when it is done. `address`: of the
 * share. -1 with errno. */
int complete_move_in(int filling_fd, int share_fd, const char *name,
		     const struct worker_context *context, const char *address,
		     struct tree_merge *merge);
/* Completes what `node`, this one, was moving in, and removes what it was unpacking. -1 with errno.
 */
int complete_recover(int share_fd, int filling_fd, const char *share_name, const char *node);
/* The same for all shares. */
void complete_recover_all(const struct worker_context *context, int root_fd);
/* Whether the other data node has given this one something. */
bool complete_is_given(int root_fd, const char *node);

#endif
