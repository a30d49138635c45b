#include "src/site/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/site/site.h"
#include "src/site/tree_copy.h"

#define STAGING_OFFSET 100000 /* above all sites' users */
#define BLOCK_BYTES    512    /* of st_blocks */

uid_t staging_user(uid_t user)
{
	return user + STAGING_OFFSET;
}

/* A directory changes last, so an interrupted call can be repeated. */
static int hand_over(void *, int directory_fd, const char *name, int depth)
{
	const int fd = openat(directory_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (fd < 0)
		return errno == ENOENT ? 0 : -1;
	if (fstat(fd, &st) < 0)
		return fd_close(fd, -1);
	const bool staged = st.st_uid > STAGING_OFFSET && st.st_uid <= staging_user(SITE_USER_MAX);
	int result = 0;
	if (S_ISDIR(st.st_mode) && depth < TREE_DEPTH_MAX && staged)
		result = tree_walk(fd, depth + 1, nullptr, hand_over);
	if (result == 0 && staged)
		result = fchownat(fd, "", st.st_uid - STAGING_OFFSET, (gid_t)-1, AT_EMPTY_PATH);
	return fd_close(fd, result);
}

int staging_hand_over(int fd, const char *name)
{
	return hand_over(nullptr, fd, name, 0);
}

struct measuring {
	struct staging_growth *growth;
	int site_fd; /* the same directory in the site; -1: it has none */
	uid_t user;
	bool replace;
};

/* The names of a file with hard links share its size. */
static void add(struct staging_growth *growth, const struct stat *st, int sign)
{
	const int64_t names = S_ISDIR(st->st_mode) || st->st_nlink == 0 ? 1 : (int64_t)st->st_nlink;

	growth->bytes += sign * (int64_t)st->st_blocks * BLOCK_BYTES / names;
	growth->files += sign;
}

/* Follows the rules of tree_move_in(). */
static int measure(void *owner, int fd, const char *name, int depth)
{
	struct measuring m = *(struct measuring *)owner;
	struct stat new, old;

	if (fstatat(fd, name, &new, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	const bool exists =
		m.site_fd >= 0 && fstatat(m.site_fd, name, &old, AT_SYMLINK_NOFOLLOW) == 0;
	if (exists && S_ISDIR(new.st_mode) != S_ISDIR(old.st_mode))
		return 0;
	const bool replaces = exists && m.replace && !S_ISDIR(new.st_mode);
	if (!exists || replaces)
		add(m.growth, &new, 1);
	if (replaces && old.st_uid == m.user)
		add(m.growth, &old, -1);
	if (!S_ISDIR(new.st_mode))
		return 0;
	m.site_fd = exists ? tree_open(m.site_fd, name) : -1;
	const int result = tree_walk_below(fd, name, depth, &m, measure);
	return m.site_fd < 0 ? result : fd_close(m.site_fd, result);
}

int staging_measure(int stage_fd, int site_fd, uid_t user, bool replace,
		    struct staging_growth *growth)
{
	struct measuring m = {growth, site_fd, user, replace};

	*growth = (struct staging_growth){0};
	return tree_walk(stage_fd, 0, &m, measure);
}
