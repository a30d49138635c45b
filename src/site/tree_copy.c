#include "src/site/tree_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/site/served.h"
#include "src/site/staging.h"

#define COPY_BYTES     (1u << 20)
#define DIRECTORY_MODE 0755
/* The web server's group reads each file; one that has not got this bit yet is not complete. */
#define COMPLETE_MODE 0040

/* --- copy */

struct copying {
	struct tree_copy *copy;
	int from, to; /* the directory that is being copied */
};

static mode_t final_mode(const struct stat *st)
{
	return (st->st_mode & 0755) | COMPLETE_MODE;
}

static void count(struct tree_copy *copy, off_t bytes)
{
	copy->done.files++;
	copy->done.bytes += (uint64_t)bytes;
	if (copy->step)
		copy->step(copy);
}

static bool is_complete(const struct copying *c, const char *name, const struct stat *from)
{
	struct stat to;

	return fstatat(c->to, name, &to, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(to.st_mode) &&
	       (to.st_mode & 07777) == final_mode(from) && to.st_size == from->st_size &&
	       to.st_uid == c->copy->owner.uid && to.st_gid == c->copy->owner.gid;
}

/* A seed may be part of a running site: the file may have become a FIFO, or grow without end. */
static int fill_file(const struct copying *c, int from_fd, int to_fd, const struct stat *st)
{
	struct stat now;
	ssize_t n = 1;

	if (fstat(from_fd, &now) < 0)
		return -1;
	if (!S_ISREG(now.st_mode)) {
		errno = ENXIO;
		return -1;
	}
	for (off_t left = now.st_size; left > 0 && n > 0; left -= n)
		n = sendfile(to_fd, from_fd, NULL, left < COPY_BYTES ? (size_t)left : COPY_BYTES);
	if (n < 0 || fchown(to_fd, c->copy->owner.uid, c->copy->owner.gid) < 0)
		return -1;
	return fchmod(to_fd, final_mode(st));
}

static int copy_file(const struct copying *c, const char *name, const struct stat *st)
{
	const int flags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
	int to_fd = openat(c->to, name, flags, 0600);

	if (to_fd < 0 && errno == EEXIST) {
		if (is_complete(c, name, st))
			return 0;
		if (tree_remove(c->to, name) < 0)
			return -1;
		to_fd = openat(c->to, name, flags, 0600);
	}
	if (to_fd < 0)
		return -1;
	int from_fd = served_open(c->from, name, 0);
	int result = from_fd < 0 ? -1 : fill_file(c, from_fd, to_fd, st);
	return fd_close(to_fd, fd_close(from_fd, result));
}

static int copy_link(const struct copying *c, const char *name)
{
	char target[PATH_MAX];
	ssize_t n = readlinkat(c->from, name, target, sizeof(target) - 1);

	if (n < 0)
		return -1;
	target[n] = '\0';
	if (tree_remove(c->to, name) < 0 || symlinkat(target, c->to, name) < 0)
		return -1;
	return fchownat(c->to, name, c->copy->owner.uid, c->copy->owner.gid, AT_SYMLINK_NOFOLLOW);
}

static int copy_directory(struct tree_copy *copy, int from_fd, int to_fd, int depth);

static int copy_below(const struct copying *c, const char *name, int depth)
{
	struct stat st;

	if (fstatat(c->to, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(st.st_mode) &&
	    tree_remove(c->to, name) < 0)
		return -1;
	if (mkdirat(c->to, name, 0700) < 0 && errno != EEXIST)
		return -1;
	int from_fd = tree_open(c->from, name), to_fd = tree_open(c->to, name);
	int result =
		from_fd < 0 || to_fd < 0 ? -1 : copy_directory(c->copy, from_fd, to_fd, depth + 1);
	if (result == 0 && (fchown(to_fd, c->copy->owner.uid, c->copy->owner.gid) < 0 ||
			    fchmod(to_fd, DIRECTORY_MODE) < 0))
		result = -1;
	return fd_close(to_fd, fd_close(from_fd, result));
}

static int copy_one(void *owner, int fd, const char *name, int depth)
{
	const struct copying *c = owner;
	struct stat st;
	int result;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (S_ISDIR(st.st_mode)) {
		result = copy_below(c, name, depth);
	} else if (S_ISREG(st.st_mode)) {
		result = copy_file(c, name, &st);
	} else if (S_ISLNK(st.st_mode)) {
		result = copy_link(c, name);
	} else {
		log_warnx("%s is neither a file, a directory nor a link: left out", name);
		return 0;
	}
	if (result < 0)
		log_warn("copy %s", name);
	else if (!S_ISDIR(st.st_mode))
		count(c->copy, S_ISREG(st.st_mode) ? st.st_size : 0);
	return result;
}

/* What was there in an earlier version of the source. */
static int remove_stray(void *owner, int fd, const char *name, int depth)
{
	const struct copying *c = owner;
	struct stat st;

	(void)depth;
	if (fstatat(c->from, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		return 0;
	return errno == ENOENT ? tree_remove(fd, name) : -1;
}

static int copy_directory(struct tree_copy *copy, int from_fd, int to_fd, int depth)
{
	struct copying c = {copy, from_fd, to_fd};

	if (tree_walk(to_fd, depth, &c, remove_stray) < 0)
		return -1;
	return tree_walk(from_fd, depth, &c, copy_one);
}

int tree_copy(int from_fd, int to_fd, struct tree_copy *copy)
{
	copy->done = (struct tree_count){0};
	return copy_directory(copy, from_fd, to_fd, 0);
}

/* --- move */

enum rank { DIRECTORIES, FILES, ENTRANCES, RANKS };

struct moving {
	struct tree_merge *merge;
	int to;
	enum rank rank; /* what is moved now */
};

static enum rank rank_of(const char *name, const struct stat *st)
{
	if (S_ISDIR(st->st_mode))
		return DIRECTORIES;
	return strncmp(name, "index.", strlen("index.")) == 0 ? ENTRANCES : FILES;
}

static int move_all(struct tree_merge *merge, int from_fd, int to_fd, int depth);

static int merge_directory(const struct moving *m, int fd, const char *name, int depth)
{
	int from_fd = tree_open(fd, name), to_fd = tree_open(m->to, name);
	int result = from_fd < 0 || to_fd < 0 ? -1 : move_all(m->merge, from_fd, to_fd, depth + 1);

	if (from_fd >= 0)
		fd_close(from_fd, 0);
	if (to_fd >= 0)
		fd_close(to_fd, 0);
	return result < 0 ? -1 : unlinkat(fd, name, AT_REMOVEDIR);
}

static int move_entry(const struct moving *m, int fd, const char *name)
{
	return staging_hand_over(fd, name) < 0 ? -1 : renameat(fd, name, m->to, name);
}

/* PHP's compiled copy of a file is good for as long as the file's time is the same. */
static int replace_file(const struct moving *m, int fd, const char *name, const struct stat *from,
			const struct stat *there)
{
	m->merge->replaced++;
	if (from->st_mtime == there->st_mtime && utimensat(fd, name, NULL, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	/* A page's file of mode 640 has the site's group, not the web server's: it stays private. */
	if (((from->st_mode | there->st_mode) & S_IROTH) == 0 && from->st_gid != there->st_gid &&
	    fchownat(fd, name, (uid_t)-1, there->st_gid, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	return move_entry(m, fd, name);
}

static int move_one(void *owner, int fd, const char *name, int depth)
{
	const struct moving *m = owner;
	struct stat from, there;

	if (fstatat(fd, name, &from, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (rank_of(name, &from) != m->rank)
		return 0;
	if (fstatat(m->to, name, &there, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? move_entry(m, fd, name) : -1;
	const bool clash = S_ISDIR(from.st_mode) != S_ISDIR(there.st_mode);
	if (!clash && S_ISDIR(from.st_mode))
		return merge_directory(m, fd, name, depth);
	if (!clash && m->merge->replace)
		return replace_file(m, fd, name, &from, &there);
	m->merge->kept++;
	m->merge->clashes += clash;
	return tree_remove(fd, name);
}

static int move_all(struct tree_merge *merge, int from_fd, int to_fd, int depth)
{
	struct moving m = {merge, to_fd, DIRECTORIES};

	for (; m.rank < RANKS; m.rank++)
		if (tree_walk(from_fd, depth, &m, move_one) < 0)
			return -1;
	return 0;
}

int tree_move_in(int from_fd, const char *name, int to_fd, struct tree_merge *merge)
{
	int fd = tree_open(from_fd, name);

	if (fd < 0 || fd_close(fd, move_all(merge, fd, to_fd, 0)) < 0 || syncfs(to_fd) < 0)
		return -1;
	return unlinkat(from_fd, name, AT_REMOVEDIR);
}
