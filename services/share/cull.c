/*
 * Making room in the cache. The kernel removes a cache file when told "cull NAME", NAME lying in
 * the caller's working directory, and refuses (EBUSY) what is in use. One walk over the tree keeps
 * the files of the oldest access times, those are culled; the next one goes on with younger files,
 * until the kernel no longer asks. (A file that is never left alone was looked up long ago, and so
 * seems old: there may be more of them than a walk keeps.)
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/share/cachefiles.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define BATCH	  64 /* files culled a walk */
#define DEPTH_MAX 8  /* the kernel's tree: cache/VOLUME/@XX/FILE */
#define STATE_MAX 512

/* Of many files that were used in the same moment each has its own. */
struct age {
	struct timespec used;
	ino_t inode;
};

struct candidate {
	struct age age;
	char path[PATH_MAX]; /* below the working directory of the walk */
};

struct batch {
	struct age after; /* younger ones only */
	size_t count;
	struct candidate *oldest; /* BATCH of them */
};

bool cachefiles_wants_room(const char *state)
{
	return strncmp(state, "cull=1", 6) == 0;
}

static bool older(struct age a, struct age b)
{
	if (a.used.tv_sec != b.used.tv_sec)
		return a.used.tv_sec < b.used.tv_sec;
	if (a.used.tv_nsec != b.used.tv_nsec)
		return a.used.tv_nsec < b.used.tv_nsec;
	return a.inode < b.inode;
}

/* Keeps the file if it is among the BATCH oldest seen so far. */
static void consider(struct batch *batch, const char *path, struct age age)
{
	size_t place = batch->count;

	if (!older(batch->after, age))
		return;
	if (batch->count < BATCH) {
		batch->count++;
	} else {
		place = 0;
		for (size_t i = 1; i < BATCH; i++)
			if (older(batch->oldest[place].age, batch->oldest[i].age))
				place = i;
		if (!older(age, batch->oldest[place].age))
			return;
	}
	batch->oldest[place].age = age;
	snprintf(batch->oldest[place].path, sizeof(batch->oldest[place].path), "%s", path);
}

struct walk {
	struct batch *batch;
	const char *directory; /* the path of the directory that is being read */
};

static int visit(void *owner, int fd, const char *name, int depth)
{
	const struct walk *walk = owner;
	char path[PATH_MAX];
	struct stat status;
	const int length = snprintf(path, sizeof(path), "%s/%s", walk->directory, name);

	if (length < 0 || (size_t)length >= sizeof(path) ||
	    fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
		return 0;
	if (S_ISDIR(status.st_mode) && depth < DEPTH_MAX)
		tree_walk_below(fd, name, depth, &(struct walk){walk->batch, path}, visit);
	else if (S_ISREG(status.st_mode))
		consider(walk->batch, path, (struct age){status.st_atim, status.st_ino});
	return 0;
}

/* True: the kernel removed it. */
static bool cull_one(int device, const char *path)
{
	char parent[PATH_MAX], text[NAME_MAX + 8];
	const char *slash = strrchr(path, '/');

	snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
	if (chdir(parent) < 0)
		return false;
	int length = snprintf(text, sizeof(text), "cull %s", slash + 1);
	bool culled = length > 0 && (size_t)length < sizeof(text) &&
		      write(device, text, (size_t)length) == length;
	if (!culled && errno != EBUSY && errno != ESTALE && errno != ENOENT)
		log_warn("cull %s", path);
	return culled;
}

static int by_use(const void *a, const void *b)
{
	const struct candidate *left = a, *right = b;

	if (older(left->age, right->age))
		return -1;
	return older(right->age, left->age) ? 1 : 0;
}

static bool still_wants_room(int device)
{
	char state[STATE_MAX];
	ssize_t length = read(device, state, sizeof(state) - 1);

	if (length < 0)
		return false;
	state[length] = '\0';
	return cachefiles_wants_room(state);
}

bool cachefiles_cull(int device, const char *directory)
{
	struct batch batch = {.oldest = calloc(BATCH, sizeof(struct candidate))};
	char top[PATH_MAX];
	size_t culled = 0;
	bool wanted = true;

	if (batch.oldest == NULL) {
		log_warn("cull");
		return false;
	}
	snprintf(top, sizeof(top), "%s/cache", directory);
	do {
		batch.count = 0;
		tree_walk_below(AT_FDCWD, top, -1, &(struct walk){&batch, top}, visit);
		qsort(batch.oldest, batch.count, sizeof(batch.oldest[0]), by_use);
		for (size_t i = 0; i < batch.count && wanted; i++) {
			batch.after = batch.oldest[i].age;
			if (!cull_one(device, batch.oldest[i].path))
				continue;
			culled++;
			wanted = still_wants_room(device);
		}
	} while (batch.count > 0 && wanted);
	if (chdir("/") < 0)
		log_warn("change to /");
	free(batch.oldest);
	if (culled > 0)
		log_info("culled %zu files of the cache", culled);
	return !wanted;
}
