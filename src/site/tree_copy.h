/*
 * Copies and merges trees of small files on the replicated filesystem. Each flush there costs a
 * round trip to both disks, so the caller calls syncfs(2) once and then gives the tree its name.
 *
 * The guarantees and the depth limit are those of src/base/tree.h.
 */
#ifndef SUPERVISOR_SITE_TREE_COPY_H
#define SUPERVISOR_SITE_TREE_COPY_H

#include <stdint.h>
#include <sys/types.h>

#include "src/base/tree.h"

/* Whose the copies are. */
struct tree_owner {
	uid_t uid;
	gid_t gid;
};

struct tree_copy {
	struct tree_owner owner;
	struct tree_count done;
	void (*step)(struct tree_copy *copy); /* after each file; NULL: nobody wants to know */
};

/*
 * Makes to_fd hold what from_fd holds: files, directories and links; anything else is left out, and
 * said. A copy that was interrupted is continued: what is there and complete stays, what is not in
 * from_fd (any more) goes. A file is complete when it has its final mode, which it gets last; the
 * filesystem keeps that order over a power cut. The first error ends it: -1 with errno, said.
 */
int tree_copy(int from_fd, int to_fd, struct tree_copy *copy);

struct tree_merge {
	bool replace; /* what is there gives way to what comes; else it stays */
	unsigned long kept, replaced;
	unsigned long clashes; /* of those kept: a directory on one side, none on the other */
};

/*
 * Moves all that is in the directory `name` of from_fd into to_fd, on the same filesystem, and
 * merges directories that are in both. What does not find its place is removed, and so is the
 * directory, once all is on the disks. Directories come first and `index.*` last: a page that can
 * be asked for has what it includes. What is staged gets its owner as it moves (staging.h). -1 with errno; to be called again then.
 */
int tree_move_in(int from_fd, const char *name, int to_fd, struct tree_merge *merge);

#endif
