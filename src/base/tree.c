#include "src/base/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

static bool is_dots(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

bool tree_make(const char *path, mode_t mode)
{
	if (mkdir(path, mode) == 0 || errno == EEXIST)
		return true;
	log_warn("make %s", path);
	return false;
}

int tree_open(int directory_fd, const char *name)
{
	return openat(directory_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* One component of a path. A FIFO in a site must not block the caller. */
static int open_component(int directory_fd, const char *name, bool last)
{
	const int flags = (last ? O_RDONLY : O_PATH) | O_CLOEXEC;
	struct stat st;

	if (fstat(directory_fd, &st) < 0)
		return -1;
	if (st.st_uid == 0 || st.st_uid == geteuid())
		return openat(directory_fd, name, flags);
	const int fd = openat(directory_fd, name, flags | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0)
		return -1;
	if (fstat(fd, &st) < 0)
		return fd_close(fd, -1);
	if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))
		return fd;
	errno = S_ISLNK(st.st_mode) ? ELOOP : ENXIO;
	return fd_close(fd, -1);
}

int tree_open_path(const char *path)
{
	char name[NAME_MAX + 1];
	int fd = open(path[0] == '/' ? "/" : ".", O_PATH | O_CLOEXEC);

	for (bool last = false; fd >= 0 && !last;) {
		const size_t length = strcspn(path, "/");
		if (length > NAME_MAX) {
			errno = ENAMETOOLONG;
			return fd_close(fd, -1);
		}
		snprintf(name, sizeof(name), "%.*s", (int)length, path);
		last = path[length] == '\0';
		fd = fd_close(fd, open_component(fd, length == 0 && path[0] ? "." : name, last));
		path += length + !last;
		if (!last && path[0] == '\0')
			path = ".";
	}
	return fd;
}

bool tree_has(int directory_fd, const char *name)
{
	struct stat st;

	return fstatat(directory_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

int tree_walk_entries(int fd, int depth, void *owner, tree_each_entry *each)
{
	if (depth > TREE_DEPTH_MAX) {
		errno = ELOOP;
		return -1;
	}
	int own = tree_open(fd, "."); /* with a place in it of its own */
	DIR *dir = own < 0 ? NULL : fdopendir(own);
	if (!dir)
		return fd_close(own, -1);
	int result = 0;
	while (result == 0) {
		errno = 0;
		const struct dirent *entry = readdir(dir);
		if (!entry) {
			result = errno ? -1 : 0;
			break;
		}
		if (!is_dots(entry->d_name))
			result = each(owner, own, entry, depth);
	}
	int saved = errno;
	closedir(dir);
	errno = saved;
	return result;
}

struct by_name {
	tree_each *each;
	void *owner;
};

static int call_by_name(void *owner, int fd, const struct dirent *entry, int depth)
{
	const struct by_name *walk = owner;

	return walk->each(walk->owner, fd, entry->d_name, depth);
}

int tree_walk(int fd, int depth, void *owner, tree_each *each)
{
	return tree_walk_entries(fd, depth, &(struct by_name){each, owner}, call_by_name);
}

int tree_walk_below(int directory_fd, const char *name, int depth, void *owner, tree_each *each)
{
	int fd = tree_open(directory_fd, name);

	return fd < 0 ? -1 : fd_close(fd, tree_walk(fd, depth + 1, owner, each));
}

struct removal {
	int top;	      /* the directory that is being emptied */
	unsigned long lifted; /* directories that were too deep, and were moved into it */
};

static int lift(struct removal *removal, int fd, const char *name)
{
	char spare[32];

	do
		snprintf(spare, sizeof(spare), "deep-%lu", removal->lifted++);
	while (tree_has(removal->top, spare));
	return renameat(fd, name, removal->top, spare);
}

/* 0: it is gone. 1: it is a directory. -1 with errno. */
static int remove_file(int fd, const char *name)
{
	if (unlinkat(fd, name, 0) == 0 || errno == ENOENT)
		return 0;
	return errno == EISDIR || errno == EPERM ? 1 : -1;
}

static int remove_one(void *owner, int fd, const char *name, int depth)
{
	const int result = remove_file(fd, name);

	if (result <= 0)
		return result;
	if (depth == TREE_DEPTH_MAX)
		return lift(owner, fd, name);
	if (tree_walk_below(fd, name, depth, owner, remove_one) < 0 && errno != EIO)
		return -1;
	return unlinkat(fd, name, AT_REMOVEDIR);
}

int tree_remove(int directory_fd, const char *name)
{
	int result = remove_file(directory_fd, name);
	unsigned long lifted;

	if (result <= 0)
		return result;
	struct removal removal = {.top = tree_open(directory_fd, name)};
	if (removal.top < 0)
		return -1;
	do {
		lifted = removal.lifted;
		result = tree_walk(removal.top, 0, &removal, remove_one);
	} while (result == 0 && removal.lifted != lifted);
	if (fd_close(removal.top, result) < 0 && errno != EIO)
		return -1;
	return unlinkat(directory_fd, name, AT_REMOVEDIR);
}

static int measure_one(void *owner, int fd, const char *name, int depth)
{
	struct tree_count *count = owner;
	struct stat st;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (S_ISDIR(st.st_mode))
		return tree_walk_below(fd, name, depth, owner, measure_one);
	count->files += S_ISREG(st.st_mode) || S_ISLNK(st.st_mode);
	count->bytes += S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
	return 0;
}

int tree_measure(int fd, struct tree_count *count)
{
	*count = (struct tree_count){0};
	return tree_walk(fd, 0, count, measure_one);
}
