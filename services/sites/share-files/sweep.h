/*
 * Files that a client had open while it deleted them: it renames such a file to `.nfs` and 24
 * digits, and deletes it when it closes it. If its machine dies before, the file stays for ever.
 *
 * The server of a share tells which files its clients have open (nfsd@); all others of that name
 * that are older than this knowledge are held by nobody, and are deleted.
 *
 * Each takeover starts a sweep, and each directory costs cluster locks. So a sweep opens at most 50
 * directories a second, and an address has one sweep at a time.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_SWEEP_H
#define SUPERVISOR_SERVICES_SHARE_FILES_SWEEP_H

#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include "src/config/cluster.h"

#define SWEEP_OPEN_MAX 4096

/* Of one service address, to the socket of share-files. Both ends are the same executable. */
struct sweep_request {
	uint32_t kind; /* SHARE_FILES_SWEEP */
	char address[NAME_BYTES];
	int64_t known_s; /* when it was looked, by the wall clock that also dates the files */
	uint32_t count;
	uint64_t open[SWEEP_OPEN_MAX]; /* inode numbers */
};

/* The server's side: looks at its clients, whose control filesystem is mounted at `control`, and
 * has the shares of the address swept. Failures are said. */
void sweep_ask(const char *control, const char *address);
/* The number of the file in one line of a client's states (fs/nfsd/nfs4state.c, nfs4_show_open());
 * 0: it has none. Pure. */
uint64_t sweep_read(const char *line);

struct sweep {
	const struct sweep_request *request;
	unsigned long directories, deleted;
	bool ended; /* before it was complete */
};

/* The service's side. Once, before it forks. */
void sweep_prepare(void);
bool sweep_is_run_by(pid_t pid);
/* Serves one client. Exit code. */
int sweep_serve(int client, const char *directory);
/* Ends an earlier sweep of the address with that index. */
struct sweep sweep_begin(const struct sweep_request *request, size_t address);
/* Deletes what nobody holds in the directory `fd` and below, and returns how many that were. */
unsigned long sweep_tree(int fd, struct sweep *sweep);

#endif
