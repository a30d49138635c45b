/*
 * Trees of small files on the replicated filesystem, where each flush costs a round to both disks:
 * nothing here flushes. Who has made a tree calls syncfs(2) once, and then gives it its name.
 *
 * All of it works below open directories and follows no link, so that it may be done as root in
 * directories that others can change meanwhile. Each level of a tree takes descriptors:
 * TREE_DEPTH_MAX is the limit (ELOOP), except for tree_remove().
 */
#ifndef SUPERVISOR_SITE_TREE_H
#define SUPERVISOR_SITE_TREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define TREE_DEPTH_MAX 200

/* Whose the copies are. */
struct tree_owner {
	uid_t uid;
	gid_t gid;
};

struct tree_count {
	unsigned long files; /* and links; directories do not count */
	uint64_t bytes;
};

struct tree_copy {
	struct tree_owner owner;
	struct tree_count done;
	void (*step)(struct tree_copy *copy); /* after each file; NULL: nobody wants to know */
};

/* Opens a directory, never through a link. -1 with errno. */
int tree_open(int directory_fd, const char *name);
/*
 * Opens a path that an operator named, for reading. It may lead through a site. In a directory
 * that belongs to another user, no symbolic link is followed (ELOOP), and only a regular file or a
 * directory is opened (ENXIO). -1 with errno.
 */
int tree_open_path(const char *path);
/* Closes it and returns `result`; errno stays as it was. */
int tree_close(int fd, int result);
/* Whether there is anything of that name. */
bool tree_has(int directory_fd, const char *name);
/* Removes name with all it holds, at any depth; done as well if it is not there. -1 with errno. */
int tree_remove(int directory_fd, const char *name);
/* What is in an open directory and all below. -1 with errno. */
int tree_measure(int fd, struct tree_count *count);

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

/*
 * Calls each() for all that is in an open directory, until one returns other than 0, and returns
 * that; -1 with errno. each() gets the directory's own descriptor, and how deep that lies; for what
 * is below a directory it calls tree_walk_below().
 */
typedef int tree_each(void *owner, int fd, const char *name, int depth);
int tree_walk(int fd, int depth, void *owner, tree_each *each);
int tree_walk_below(int fd, const char *name, int depth, void *owner, tree_each *each);

#endif
