/*
 * Making room in the cache. The kernel removes a cache file when told "cull NAME", NAME lying in
 * the caller's working directory, and refuses (EBUSY) what is in use. One walk over the tree keeps
 * the files of the oldest access times, those are culled; the next one goes on with younger files,
 * until the kernel no longer asks. (A file that is never left alone was looked up long ago, and so
 * seems old: there may be more of them than a walk keeps.)
 *
 * A walk keeps a fixed share of the files, so the number of walks does not grow with the cache.
 *
 * A site with more than half of the cache loses its own files first. Otherwise it could push out
 * all of its neighbours' by reading a large file.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/nfs/share/cachefiles.h"
#include "services/nfs/share/volumes.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define BATCH_MIN     64   /* files culled a walk */
#define BATCH_SHARE   64   /* … or one of so many: about 6 bytes of memory for each cached file */
#define STOP_FILES    1024 /* between two looks for a stop signal */
#define DEPTH_MAX     8	   /* the kernel's tree: cache/VOLUME/@XX/FILE */
#define STATE_MAX     512
#define LARGE_OLDER_S (7 * 86400) /* not for ever: the files of a removed site must go too */

/* Of many files that were used in the same moment each has its own. */
struct age {
	struct timespec used;
	ino_t inode;
};

struct candidate {
	struct age age;
	char *path; /* below the working directory of the walk */
};

struct batch {
	struct age after; /* younger ones only */
	size_t count, most, seen;
	bool trimmed;		  /* oldest[most - 1] is the youngest that is still of interest */
	struct candidate *oldest; /* room for twice `most` */
	int stop;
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

static int by_use(const void *a, const void *b)
{
	const struct candidate *left = a, *right = b;

	if (older(left->age, right->age))
		return -1;
	return older(right->age, left->age) ? 1 : 0;
}

static void trim(struct batch *batch, size_t count)
{
	qsort(batch->oldest, batch->count, sizeof(batch->oldest[0]), by_use);
	while (batch->count > count)
		free(batch->oldest[--batch->count].path);
}

/* Keeps the file if it may be among the oldest. */
static void consider(struct batch *batch, const char *path, struct age age)
{
	if (!older(batch->after, age) ||
	    (batch->trimmed && !older(age, batch->oldest[batch->most - 1].age)))
		return;
	char *copy = strdup(path);
	if (copy)
		batch->oldest[batch->count++] = (struct candidate){age, copy};
	if (batch->count == 2 * batch->most) {
		trim(batch, batch->most);
		batch->trimmed = true;
	}
}

static bool must_stop(const struct batch *batch)
{
	return poll(&(struct pollfd){.fd = batch->stop, .events = POLLIN}, 1, 0) > 0;
}

struct walk {
	struct batch *batch;
	const char *directory; /* the path of the directory that is being read */
	const char *large;     /* the name of the volume with more than half, or "" */
	time_t older_s;	       /* the files count as so much older */
};

static int visit(void *owner, int fd, const char *name, int depth)
{
	const struct walk *walk = owner;
	char path[PATH_MAX];
	struct stat status;
	const int length = snprintf(path, sizeof(path), "%s/%s", walk->directory, name);

	if (walk->batch->seen++ % STOP_FILES == 0 && must_stop(walk->batch))
		return 1;
	if (length < 0 || (size_t)length >= sizeof(path) ||
	    fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
		return 0;
	if (S_ISDIR(status.st_mode) && depth < DEPTH_MAX) {
		const time_t older_s =
			strcmp(name, walk->large) == 0 ? LARGE_OLDER_S : walk->older_s;
		struct walk below = {walk->batch, path, "", older_s};
		return tree_walk_below(fd, name, depth, &below, visit) > 0;
	}
	status.st_atim.tv_sec -= walk->older_s;
	if (S_ISREG(status.st_mode))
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

static bool still_wants_room(int device)
{
	char state[STATE_MAX];
	ssize_t length = read(device, state, sizeof(state) - 1);

	if (length < 0)
		return false;
	state[length] = '\0';
	return cachefiles_wants_room(state);
}

bool cachefiles_cull(int device, int stop, const char *directory)
{
	struct batch batch = {.after.used.tv_sec = -LARGE_OLDER_S, .stop = stop};
	char top[PATH_MAX], large[NAME_MAX + 1] = "";
	size_t culled = 0;
	bool wanted = true;

	snprintf(top, sizeof(top), "%s/cache", directory);
	if (volumes_find_large(top, stop, large))
		log_info("%s has more than half of the cache: culling its files first", large);
	do {
		batch = (struct batch){.after = batch.after,
				       .most = MAX(BATCH_MIN, batch.seen / BATCH_SHARE),
				       .stop = stop};
		batch.oldest = calloc(2 * batch.most, sizeof(batch.oldest[0]));
		if (batch.oldest == NULL) {
			log_warn("cull");
			break;
		}
		tree_walk_below(AT_FDCWD, top, -1, &(struct walk){&batch, top, large, 0}, visit);
		trim(&batch, batch.most);
		for (size_t i = 0; i < batch.count && wanted && !must_stop(&batch); i++) {
			batch.after = batch.oldest[i].age;
			if (!cull_one(device, batch.oldest[i].path))
				continue;
			culled++;
			wanted = still_wants_room(device);
		}
		for (size_t i = 0; i < batch.count; i++)
			free(batch.oldest[i].path);
		free(batch.oldest);
	} while (batch.count > 0 && wanted);
	if (chdir("/") < 0)
		log_warn("change to /");
	if (culled > 0)
		log_info("culled %zu files of the cache", culled);
	return !wanted;
}
