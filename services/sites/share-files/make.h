/*
 * The directories of shares. The data node that a share's address prefers makes it: at its start
 * (share-dirs), and when a reload brings a new one. If that node is away, the one that serves the
 * address finds it missing (nfsd@), and asks for it here.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_MAKE_H
#define SUPERVISOR_SERVICES_SHARE_FILES_MAKE_H

#include <sys/types.h>

#include "src/worker/worker.h"

/* To the socket of share-files. Both ends are the same executable. */
struct make_request {
	uint32_t kind; /* SHARE_FILES_MAKE */
	char address[NAME_BYTES];
};

/* The directory of one share, with what belongs in it from the beginning; what exists is left
 * alone. -1 with errno. */
int make_share(int root_fd, const struct cluster_share *share, gid_t group);
/* Those that are missing: of that service address, or, NULL, those that this node is to make. Exit
 * code. */
int make_new(const char *directory, gid_t group, const char *address);
/* Serves one client. Exit code. */
int make_serve(int client, const char *directory, gid_t group);
/* Has the missing ones of that address made, soon. Failures are said. */
void make_ask(const char *address);

/*
 * With many sites `left` to create or fill, waits for this data node's turn. Two nodes that change
 * the same directory pass its lock back and forth, and each pass writes a journal back.
 */
void make_wait_turn(const struct worker_context *context, size_t left);

#endif
