/*
 * Walks, measures and removes directory trees.
 *
 * These functions work below open directories and follow no symbolic link. Root may therefore use
 * them in a directory that a hostile site changes at the same time. Each level of a tree takes two
 * file descriptors. TREE_DEPTH_MAX is the limit (ELOOP), except for tree_remove().
 */
#ifndef SUPERVISOR_BASE_TREE_H
#define SUPERVISOR_BASE_TREE_H

#include <dirent.h>
#include <stdint.h>
#include <sys/types.h>

#define TREE_DEPTH_MAX 200

struct tree_count {
	unsigned long files; /* and links; directories do not count */
	uint64_t bytes;
};

/* Opens a directory, never through a link. -1 with errno. */
[[nodiscard]] int tree_open(int directory_fd, const char *name);
/*
 * Opens a path that an operator named, for reading. It may lead through a site. In a directory
 * that belongs to another user, no symbolic link is followed (ELOOP), and only a regular file or a
 * directory is opened (ENXIO). -1 with errno.
 */
[[nodiscard]] int tree_open_path(const char *path);
/* mkdir(2), where one that exists is as good. False with a message. */
bool tree_make(const char *path, mode_t mode);
/* Whether there is anything of that name. */
[[nodiscard]] bool tree_has(int directory_fd, const char *name);
/*
 * Removes name with all it holds, at any depth; done as well if it is not there. -1 with errno.
 * The data nodes' kernel lets uid 0 remove a damaged directory (EIO) that is not empty.
 */
int tree_remove(int directory_fd, const char *name);
/* What is in an open directory and all below. -1 with errno. */
[[nodiscard]] int tree_measure(int fd, struct tree_count *count);

/*
 * Calls each() for every name in an open directory except "." and "..". Stops at the first result
 * other than 0 and returns it. -1 with errno if the directory cannot be read. `fd` stays open.
 *
 * each() gets a descriptor of the directory and its depth. To descend, it calls tree_walk_below().
 */
typedef int tree_each(void *owner, int fd, const char *name, int depth);
int tree_walk(int fd, int depth, void *owner, tree_each *each);
int tree_walk_below(int fd, const char *name, int depth, void *owner, tree_each *each);

/* Like tree_walk(), with d_type. It saves a stat(2), which takes a cluster lock on OCFS2. */
typedef int tree_each_entry(void *owner, int fd, const struct dirent *entry, int depth);
int tree_walk_entries(int fd, int depth, void *owner, tree_each_entry *each);

#endif
