#include "services/storage/scrub/walk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "services/storage/scrub/extents.h"
#include "src/base/descriptor.h"
#include "src/base/tree.h"

#define BATCH_FILES 100

struct position {
	struct walk *walk;
	char path[TREE_DEPTH_MAX * (NAME_MAX + 1) + 1];
	bool ended;
};

static void found(struct position *at, int fd, const char *name)
{
	struct walk *walk = at->walk;

	if (walk->removes && tree_remove(fd, name) == 0) {
		walk->removed++;
		return;
	}
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%.*s", PATH_MAX - 1, at->path[0] ? at->path : "/");
	damage_add(&walk->damage, path);
}

/* False: the file is damaged. */
static bool check_file(struct walk *walk, int fd, const char *name, const struct stat *st)
{
	walk->bytes += (uint64_t)st->st_blocks * DEV_BSIZE / MAX(st->st_nlink, 1);
	const enum extents extents = extents_check(fd, name, st);
	if (extents != EXTENTS_SHARED)
		return extents != EXTENTS_DAMAGED;
	if ((!walk->quota_bytes || walk->bytes <= walk->quota_bytes) && extents_unshare(fd, name))
		walk->unshared++;
	else
		walk->still_shared++;
	return true;
}

static int visit(void *owner, int fd, const char *name, int depth);

/* False: the directory is damaged. That explains the errors of its entries. */
static bool check_directory(struct position *at, int fd, const char *name, int depth)
{
	struct damage *damage = &at->walk->damage;
	const unsigned long count = damage->count;
	const size_t bytes = damage->bytes;

	if (depth + 1 >= TREE_DEPTH_MAX || tree_walk_below(fd, name, depth, at, visit) >= 0 ||
	    errno != EIO)
		return true;
	damage->count = count;
	damage->bytes = bytes;
	return false;
}

/* Any error but EIO means that the site has changed the entry. */
static int visit(void *owner, int fd, const char *name, int depth)
{
	struct position *at = owner;
	struct walk *walk = at->walk;
	const size_t length = strlen(at->path);
	struct stat st;
	bool sound = true;

	if (++walk->files % BATCH_FILES == 0 && !walk->proceed(walk->top))
		at->ended = true;
	if (at->ended)
		return 1;
	if (depth >= 0)
		snprintf(at->path + length, sizeof(at->path) - length, "/%s", name);
	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		sound = errno != EIO;
	else if (S_ISDIR(st.st_mode))
		sound = check_directory(at, fd, name, depth);
	else if (S_ISREG(st.st_mode))
		sound = check_file(walk, fd, name, &st);
	if (!sound)
		found(at, fd, name);
	at->path[length] = '\0';
	return at->ended;
}

bool walk_tree(struct walk *walk)
{
	static struct position at;

	at.walk = walk;
	at.ended = false;
	return visit(&at, AT_FDCWD, walk->top, -1) == 0;
}

static int ignore(void *owner, int fd, const char *name, int depth)
{
	(void)owner;
	(void)fd;
	(void)name;
	(void)depth;
	return 0;
}

bool walk_entry_is_damaged(int fd, const char *name)
{
	struct stat st;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == EIO;
	if (S_ISDIR(st.st_mode))
		return tree_walk_below(fd, name, 0, NULL, ignore) < 0 && errno == EIO;
	return S_ISREG(st.st_mode) && extents_check(fd, name, &st) == EXTENTS_DAMAGED;
}

bool walk_path_is_damaged(const char *top, const char *path)
{
	char copy[NAME_MAX + PATH_MAX], *rest = copy;
	int fd = tree_open(AT_FDCWD, ".");

	snprintf(copy, sizeof(copy), "%s%s", top, strcmp(path, "/") == 0 ? "" : path);
	while (fd >= 0 && strchr(rest, '/'))
		fd = fd_close(fd, tree_open(fd, strsep(&rest, "/")));
	return fd >= 0 && fd_close(fd, walk_entry_is_damaged(fd, rest));
}
