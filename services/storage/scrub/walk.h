/*
 * Reads the inode, the directory blocks and the extent tree of each file below one directory. The
 * kernel returns EIO for damaged ones (image/kernel/ocfs2). File contents have no checksums.
 *
 * A hostile site may change the tree meanwhile: no link is followed.
 */
#ifndef SUPERVISOR_SERVICES_SCRUB_WALK_H
#define SUPERVISOR_SERVICES_SCRUB_WALK_H

#include <stdint.h>

#include "services/storage/scrub/findings.h"

struct walk {
	const char *top; /* in the working directory */
	bool removes;	 /* what is damaged */
	/* Called between batches of files. False ends the walk. */
	bool (*proceed)(const char *top);
	/* Reflinks have let sites exceed their quota. No copies are made above this size. 0: none. */
	uint64_t quota_bytes;

	/* Results. */
	struct damage damage;
	unsigned long files, removed;
	unsigned long unshared, still_shared; /* files with reflinks */
	uint64_t bytes;
};

/* False: it was ended early. */
bool walk_tree(struct walk *walk);
/* Looks at one entry of a directory, and not at those below it. */
bool walk_entry_is_damaged(int fd, const char *name);
/* The same for a path of a `struct damage`. */
bool walk_path_is_damaged(const char *top, const char *path);

#endif
