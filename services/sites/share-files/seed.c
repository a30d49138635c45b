#include "services/sites/share-files/seed.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/served.h"
#include "src/worker/worker.h"

#define PATH_BYTES  (sizeof(FILLING) + NAME_BYTES + sizeof("/whole") + 8)
#define HELD_BYTES  (sizeof("held@") + HOST_NAME_MAX)
#define SMALL_FILES 32
#define SMALL_BYTES (1u << 20)
#define STATUS_MS   500
#define LOG_MS	    10000

/* ROOT/.filling/SHARE, made if it is missing. -1 with errno. */
static int open_filling(int root_fd, const char *share_name)
{
	char path[PATH_BYTES];

	if (mkdirat(root_fd, FILLING, 0700) < 0 && errno != EEXIST)
		return -1;
	snprintf(path, sizeof(path), FILLING "/%s", share_name);
	for (;;) {
		if (mkdirat(root_fd, path, 0700) < 0 && errno != EEXIST)
			return -1;
		/* Whoever had it may remove it just now. */
		const int fd = tree_open(root_fd, path);
		if (fd >= 0 || errno != ENOENT)
			return fd;
	}
}

/* What release 1 had copied of it under this name is taken over. */
static int note_due(int root_fd, int filling_fd, const char *share_name)
{
	char begun[NAME_BYTES + sizeof(".new-")];

	snprintf(begun, sizeof(begun), ".new-%s", share_name);
	if (renameat(root_fd, begun, filling_fd, "seed") == 0 || errno == ENOTEMPTY)
		return 0;
	return mkdirat(filling_fd, "seed", 0700) < 0 && errno != EEXIST ? -1 : 0;
}

static const char *held_name(char name[HELD_BYTES])
{
	struct utsname machine = {0};

	uname(&machine);
	snprintf(name, HELD_BYTES, "held@%s", machine.nodename);
	return name;
}

/*
 * The lock holds on this node only, and the other one removes the directory whenever it finds it
 * empty. False: it has done so. On a full disk this node goes on without the entry, to make room.
 */
static bool hold(int filling_fd)
{
	char name[HELD_BYTES];
	struct stat st;

	if (symlinkat(".", filling_fd, held_name(name)) < 0 && errno == ENOENT)
		return false;
	return fstat(filling_fd, &st) == 0 && st.st_nlink > 0;
}

/* `how`: LOCK_NB, or 0 to wait. */
static int lock_filling(int root_fd, const char *share_name, int how)
{
	for (;;) {
		int fd = open_filling(root_fd, share_name);
		if (fd < 0)
			return -1;
		const bool locked = flock(fd, LOCK_EX | how) == 0;
		/* Whoever had it may have removed it in between. */
		if (locked && hold(fd))
			return fd;
		if (fd_close(fd, locked ? 0 : -1) < 0 && errno != EINTR)
			return -1;
	}
}

static int make_directory(int root_fd, int filling_fd, const struct cluster_share *share,
			  const struct tree_owner *owner)
{
	if ((files_site(share)->seed && note_due(root_fd, filling_fd, share->name) < 0) ||
	    (mkdirat(filling_fd, "new", 0700) < 0 && errno != EEXIST) ||
	    (mkdirat(filling_fd, "new/" SESSIONS, 0700) < 0 && errno != EEXIST) ||
	    fchownat(filling_fd, "new/" SESSIONS, owner->uid, owner->gid, AT_SYMLINK_NOFOLLOW) <
		    0 ||
	    fchownat(filling_fd, "new", owner->uid, owner->gid, AT_SYMLINK_NOFOLLOW) < 0 ||
	    fchmodat(filling_fd, "new", SHARE_MODE, 0) < 0)
		return -1;
	return renameat(filling_fd, "new", root_fd, share->name);
}

int seed_make_share(int root_fd, const struct cluster_share *share, const struct tree_owner *owner)
{
	/* share-files may look just now whether something is due there. */
	int filling_fd = lock_filling(root_fd, share->name, 0);
	if (filling_fd < 0)
		return -1;
	/* Whoever had the lock may have made it. */
	const int result = tree_has(root_fd, share->name)
				   ? 0
				   : make_directory(root_fd, filling_fd, share, owner);
	int saved = errno;
	seed_unlock(root_fd, filling_fd, share->name);
	errno = saved;
	return result;
}

bool seed_is_small(const struct cluster_share *share)
{
	struct tree_count count;
	int fd = files_site(share)->seed ? tree_open_path(files_site(share)->seed) : -1;

	if (fd < 0)
		return false;
	int result = tree_measure(fd, &count);
	close(fd);
	return result == 0 && count.files <= SMALL_FILES && count.bytes <= SMALL_BYTES;
}

bool seed_is_due(int root_fd, const char *share_name)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), FILLING "/%s", share_name);
	return tree_has(root_fd, path);
}

/* --- progress */

struct progress {
	struct tree_copy copy; /* first: step() is given this one */
	struct tree_count all;
	const char *share_name;
	uint64_t begin_ms, status_ms, log_ms; /* when it was last said */
};

static void say_progress(struct tree_copy *copy)
{
	struct progress *p = (struct progress *)copy;
	const uint64_t now_ms = loop_now_ms();
	char text[160];

	if (now_ms - p->status_ms < STATUS_MS)
		return;
	snprintf(text, sizeof(text), "%s: %lu of %lu files, %llu of %llu KiB", p->share_name,
		 copy->done.files, p->all.files, (unsigned long long)copy->done.bytes >> 10,
		 (unsigned long long)p->all.bytes >> 10);
	p->status_ms = now_ms;
	worker_status("%s", text);
	if (now_ms - p->log_ms < LOG_MS)
		return;
	p->log_ms = now_ms;
	log_info("%s", text);
}

/* --- copy */

static int copy_seed(int filling_fd, const struct cluster_share *share, gid_t group)
{
	const uint64_t now_ms = loop_now_ms();
	struct progress progress = {
		.copy = {.owner = {share->user, group}, .step = say_progress},
		.share_name = share->name,
		.begin_ms = now_ms,
		.log_ms = now_ms,
	};
	int from_fd = tree_open_path(files_site(share)->seed);
	int to_fd = tree_open(filling_fd, "seed");
	int result = -1;

	if (from_fd < 0 || tree_measure(from_fd, &progress.all) < 0)
		log_warn("%s: read its seed %s", share->name, files_site(share)->seed);
	else if (to_fd < 0 || tree_copy(from_fd, to_fd, &progress.copy) < 0 || syncfs(to_fd) < 0)
		log_warn("%s: copy %s", share->name, files_site(share)->seed);
	else if (renameat(filling_fd, "seed", filling_fd, "whole") < 0)
		log_warn("%s: rename the copy of its seed", share->name);
	else
		result = 0;
	fd_close(from_fd, 0);
	fd_close(to_fd, 0);
	if (result == 0)
		log_info("%s: %lu files of %s, %llu KiB, in %llu ms", share->name,
			 progress.copy.done.files, files_site(share)->seed,
			 (unsigned long long)progress.copy.done.bytes >> 10,
			 (unsigned long long)(loop_now_ms() - progress.begin_ms));
	return result;
}

static int move_in(int root_fd, int filling_fd, const char *share_name)
{
	struct tree_merge merge = {.replace = false};
	int share_fd = tree_open(root_fd, share_name);

	if (share_fd >= 0 &&
	    fd_close(share_fd, tree_move_in(filling_fd, "whole", share_fd, &merge)) == 0)
		return 0;
	log_warn("%s: move its files in", share_name);
	return -1;
}

int seed_lock(int root_fd, const char *share_name)
{
	return lock_filling(root_fd, share_name, LOCK_NB);
}

int seed_lock_soon(int root_fd, const char *share_name, uint32_t wait_ms)
{
	const uint64_t end_ms = loop_now_ms() + wait_ms;

	for (;;) {
		const int fd = seed_lock(root_fd, share_name);
		if (fd >= 0 || errno != EWOULDBLOCK || loop_now_ms() >= end_ms)
			return fd;
		poll(NULL, 0, 20);
	}
}

void seed_unlock(int root_fd, int filling_fd, const char *share_name)
{
	char path[PATH_BYTES], name[HELD_BYTES];

	unlinkat(filling_fd, held_name(name), 0);
	/* It stays while something is in it: another node's, or what is still due. */
	snprintf(path, sizeof(path), FILLING "/%s", share_name);
	if (unlinkat(root_fd, path, AT_REMOVEDIR) < 0 && errno != ENOTEMPTY && errno != ENOENT)
		log_warn("remove %s", path);
	close(filling_fd);
}

int seed_fill(int root_fd, const struct cluster_share *share, gid_t group)
{
	int filling_fd = seed_lock(root_fd, share->name);
	int result = 0;

	if (filling_fd < 0 && errno == EWOULDBLOCK)
		return 0;
	if (filling_fd < 0) {
		log_warn("%s: open " FILLING, share->name);
		return -1;
	}
	if (tree_has(filling_fd, "seed"))
		result = files_site(share)->seed
				 ? copy_seed(filling_fd, share, group)
				 : tree_remove(filling_fd, "seed"); /* not any more */
	if (result == 0 && tree_has(filling_fd, "whole"))
		result = move_in(root_fd, filling_fd, share->name);
	seed_unlock(root_fd, filling_fd, share->name);
	return result;
}
