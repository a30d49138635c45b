#include "services/operation/backup/proof.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/exclude.h"
#include "services/operation/backup/site_database.h"
#include "services/sites/database/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/site/served.h"

#define PROOF	   "_proof"
#define SCRATCH	   RESTORE_FOLDER "/" PROOF
#define SKEW_S	   2	 /* the other data node's clock may have set a file's times */
#define FILE_BYTES 16384 /* for an inode, the end of a last block, and a share of the directories */

/* Of one directory. What has not changed since the snapshot must be the same in the copy. */
struct compared {
	const char *path, *excluded;
	time_t before;
	int copy;
};

static bool has_same_bytes(int live, int copy)
{
	static char a[1 << 16], b[sizeof(a)];
	ssize_t bytes = 0;

	do {
		bytes = small_file_fill(live, a, sizeof(a));
		if (bytes < 0 || small_file_fill(copy, b, sizeof(b)) != bytes ||
		    memcmp(a, b, (size_t)bytes) != 0)
			return false;
	} while (bytes > 0);
	return true;
}

bool proof_is_same(int live, int copy, const char *name, mode_t mode)
{
	static char a[PATH_MAX], b[PATH_MAX];
	struct stat st;

	if (fstatat(copy, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    (st.st_mode ^ mode) & (S_IFMT | 0777))
		return false;
	if (S_ISLNK(mode)) {
		const ssize_t bytes = readlinkat(live, name, a, sizeof(a));
		return bytes > 0 && readlinkat(copy, name, b, sizeof(b)) == bytes &&
		       memcmp(a, b, (size_t)bytes) == 0;
	}
	if (!S_ISREG(mode))
		return true;
	const int ours = served_open(live, name, 0), theirs = served_open(copy, name, 0);
	return fd_close(ours, fd_close(theirs, has_same_bytes(ours, theirs)));
}

static bool is_old(const struct compared *c, int fd, const char *name)
{
	struct stat st;

	return fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) == 0 &&
	       st.st_ctime < c->before;
}

static int compare_entry(void *owner, int fd, const char *name, int depth)
{
	const struct compared *c = owner;
	char path[PATH_MAX + NAME_MAX + 1];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", c->path, name);
	if (exclude_matches(c->excluded, path) || fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    S_ISSOCK(st.st_mode))
		return 0;
	if (st.st_ctime < c->before && !proof_is_same(fd, c->copy, name, st.st_mode) &&
	    is_old(c, fd, name))
		fatalx("%.200s has not changed since the backup, but %s in its restored copy", path,
		       tree_has(c->copy, name) ? "differs" : "is missing");
	const int live = S_ISDIR(st.st_mode) && depth < TREE_DEPTH_MAX ? tree_open(fd, name) : -1;
	if (live < 0)
		return 0;
	/* A rename changes the directory and its parent. Then its old files may be from anywhere. */
	if (!is_old(c, live, "") && !is_old(c, fd, ""))
		return fd_close(live, 0);
	struct compared below = {path, c->excluded, c->before, tree_open(c->copy, name)};
	return fd_close(live,
			fd_close(below.copy, tree_walk(live, depth + 1, &below, compare_entry)));
}

/* The sites need the disk meanwhile. */
static bool has_room(const struct snapshot *snapshot)
{
	struct statvfs disk;

	if (statvfs(SCRATCH, &disk) < 0)
		fatal("measure " SCRATCH);
	return snapshot->bytes + snapshot->files * FILE_BYTES <
	       (uint64_t)disk.f_bavail * disk.f_frsize / 2;
}

static int take_scratch(void)
{
	const int lock = task_lock(PROOF, true);

	task_remove(SCRATCH);
	task_make(RESTORE_FOLDER, 0711, 0);
	task_make(SCRATCH, 0711, 0);
	return lock;
}

static int fetch_copy(const struct cluster *cluster, const struct snapshot *snapshot)
{
	task_make(SCRATCH "/next", 0700, PARKED_USER);
	snapshot_fetch_files(cluster, snapshot, task_text(DATA "/%s", snapshot->site), NULL,
			     SCRATCH "/next");
	return task_open(SCRATCH "/next/files");
}

int proof_open_copy(const struct cluster *cluster, const struct snapshot *snapshot)
{
	take_scratch();
	if (!has_room(snapshot))
		fatalx("the backup's files would take over half of the free space");
	return fetch_copy(cluster, snapshot);
}

void proof_remove_copy(void)
{
	task_remove(SCRATCH);
}

static void prove_files(const struct cluster *cluster, const struct snapshot *snapshot)
{
	const char *top = task_text(DATA "/%s", snapshot->site);

	if (!has_room(snapshot)) {
		restic_run(cluster, &(struct restic){{"dump", "--no-lock", snapshot->id, top},
						     .site = snapshot->repository,
						     .limited = snapshot->repository != NULL});
		log_info("the files were only read: their copy would take over half of the free "
			 "space");
		return;
	}
	struct compared c = {top, snapshot->excluded, snapshot->time - SKEW_S,
			     fetch_copy(cluster, snapshot)};
	if (tree_walk(task_open(top), 0, &c, compare_entry) < 0)
		fatal("compare %s", top);
	task_remove(SCRATCH "/next");
}

struct trial {
	const struct cluster *cluster;
	struct snapshot snapshot;
};

static int prove(const void *context)
{
	const struct trial *trial = context;
	const struct snapshot *snapshot = &trial->snapshot;

	prove_files(trial->cluster, snapshot);
	if (!snapshot->database ||
	    !database_site(task_site(trial->cluster, snapshot->site))->enabled)
		return 0;
	if (chdir(SCRATCH) < 0)
		fatal("enter " SCRATCH);
	snapshot_fetch_dump(trial->cluster, snapshot, STATE_DUMP);
	return !site_database_prove(snapshot->site, STATE_DUMP);
}

bool proof_run(const struct cluster *cluster, const struct snapshot *snapshot)
{
	struct trial trial = {cluster, *snapshot};
	const int lock = take_scratch();

	trial.snapshot.is_trial = true;
	const int code = subprocess_wait(subprocess_call(prove, &trial));
	task_remove(SCRATCH);
	close(lock);
	return code == 0;
}

void proof_clean(void)
{
	const int lock = task_lock(PROOF, false);

	if (lock < 0)
		return;
	task_remove(SCRATCH);
	close(lock);
}
