/*
 * Worker `@share-owner DIR SHARE USER GROUP`: sees to it that DIR/SHARE belongs to USER, who runs
 * its pages, and is closed to all others but GROUP, the web server's. It runs on both data nodes:
 * await_turn() says which one does the work.
 *
 * Whose the files are now is told by the directory of the sessions: it is changed last. So a share
 * where nothing is to do costs a few calls, and a change that was interrupted is taken up again.
 * Only what was the old user's is given away: a file that the administrator keeps for himself stays
 * his.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/tree.h"
#include "src/site/budget.h"
#include "src/site/owners.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"
#include "services/sites/share-files/share-owner.h"

#define LOOK_MS 200
#define STANDBY_MS \
	60000 /* then it helps: a change that never ends must not keep it from being ready */
#define STANDBY_LOOK_MS 1000
#define STATUS_FILES	1000

struct change {
	uid_t from, to;
	unsigned long done, failed;
};

static void say_progress(const struct change *change)
{
	worker_status("changes the owner from user %u to %u: %lu files done", change->from,
		      change->to, change->done);
}

/*
 * A file, a link, or a directory itself. Returns a descriptor of it (O_PATH) if it is a directory,
 * else -1. The owner is read and changed through one descriptor: the site can swap names at any time.
 */
static int change_one(struct change *change, int directory_fd, const char *name)
{
	const int fd = openat(directory_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st = {0};
	bool good = fd >= 0 && fstat(fd, &st) == 0;

	if (good && (st.st_uid == change->from || budget_has(&st, change->from))) {
		const uid_t user = st.st_uid == change->from ? change->to : budget_user(change->to);
		const gid_t group = st.st_gid == change->from ? change->to : (gid_t)-1;
		good = fchownat(fd, "", user, group, AT_EMPTY_PATH) == 0;
		if (good && ++change->done % STATUS_FILES == 0)
			say_progress(change);
	}
	if (!good && errno != ENOENT && change->failed++ == 0)
		log_warn("change the owner of a file");
	if (fd >= 0 && !S_ISDIR(st.st_mode))
		return fd_close(fd, -1);
	return fd;
}

static void change_alone(struct change *change, int directory_fd, const char *name)
{
	const int fd = change_one(change, directory_fd, name);

	fd_close(fd, 0);
}

static tree_each change_entry;

/* Everything below a directory; closes `fd`. The site may go on changing it meanwhile. */
static void change_below(struct change *change, int fd, int depth)
{
	if ((fd < 0 || fd_close(fd, tree_walk(fd, depth, change, change_entry)) < 0) &&
	    change->failed++ == 0)
		log_warn("look into a directory, %d deep", depth);
}

static int change_entry(void *change, int fd, const char *name, int depth)
{
	/* The new settings may undo this change. The next process takes up what is left. */
	if (worker_reload_is_due()) {
		log_info("the sites have changed meanwhile: starting again");
		exit(0);
	}
	if (depth == 0 && strcmp(name, SESSIONS) == 0)
		return 0;
	const int below = change_one(change, fd, name);
	if (below >= 0)
		change_below(change, below, depth + 1);
	return 0;
}

/* The site's door. One that belongs to somebody else stays as it is: its pages could not get in. */
static int close_door(int fd, uid_t user, gid_t group)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -1;
	if (st.st_uid != user) {
		log_warnx("its directory belongs to user %u, not %u: it stays open to the pages of "
			  "other sites as far as its mode %04o says",
			  st.st_uid, user, st.st_mode & 07777);
		return 0;
	}
	const mode_t closed = (st.st_mode & 07770) | SHARE_MODE;
	if (st.st_gid == group && (st.st_mode & 07777) == closed)
		return 0;
	return fchown(fd, (uid_t)-1, group) < 0 ? -1 : fchmod(fd, closed);
}

/* Everything but the site's directory itself; the sessions last. Returns whether that succeeded. */
static bool change_all(int fd, uid_t from, uid_t to)
{
	struct change change = {.from = from, .to = to};
	const int sessions = tree_open(fd, SESSIONS);

	log_info("belongs to user %u, changing to %u", from, to);
	say_progress(&change);
	change_below(&change, tree_open(fd, "."), 0);
	if (sessions >= 0)
		change_below(&change, sessions, 1);
	if (change.failed == 0)
		change_alone(&change, fd, SESSIONS);
	log_info("%lu files changed", change.done);
	/* Pages can make what nobody walks through: that must not keep the node from being ready.
	 */
	if (change.failed > 0)
		log_warnx("%lu could not be changed: tried again at the next start", change.failed);
	return change.failed == 0;
}

static int owner_change(int fd, uid_t user, gid_t group)
{
	struct owners owners;

	if (owners_read(fd, &owners) < 0) {
		log_warn("find whose it is");
		return 1;
	}
	if (!owners_pending(&owners, user))
		return close_door(fd, user, group) < 0;
	const uid_t from = owners.top != 0 && owners.top != user ? owners.top : owners.sessions;
	struct change top = {.from = from, .to = user};
	/* A change to another user was interrupted: leave only one old user to remember. */
	if (owners.sessions == user)
		change_alone(&(struct change){.from = user, .to = from}, fd, SESSIONS);
	else if (owners.sessions != 0 && owners.sessions != from)
		change_all(fd, owners.sessions, from);
	/* The new user's pages can read at once. Without sessions, only the top records the old user. */
	if (owners.sessions != 0)
		change_alone(&top, fd, ".");
	change_all(fd, from, user);
	change_alone(&top, fd, ".");
	if (close_door(fd, user, group) < 0)
		log_warn("close it to others");
	return 0;
}

bool owner_give(int root, const char *site, uid_t user, gid_t group)
{
	const int fd = tree_open(root, site);

	if (fd < 0)
		log_warn("open the directory of %s", site);
	return fd >= 0 && fd_close(fd, owner_change(fd, user, group)) == 0;
}

/*
 * The node that serves the site does the work: only its own changes recall NFS delegations. The
 * other one stands by while a change is pending, since the address may come to it.
 */
static bool await_turn(const struct worker_context *context, const struct cluster_share *share,
		       int root, uid_t user)
{
	const uint64_t end_ms = loop_now_ms() + STANDBY_MS;
	struct owners owners;

	while (share->address->prefer != context->self && !serving_is(share->address->name, NULL) &&
	       loop_now_ms() < end_ms) {
		const int fd = tree_open(root, share->name);
		if (fd >= 0 && fd_close(fd, owners_read(fd, &owners)) == 0 &&
		    !owners_pending(&owners, user))
			return false;
		worker_status("waits until %s has given the site to user %u",
			      context->peer ? context->peer->name : "its node", user);
		poll(NULL, 0, STANDBY_LOOK_MS);
	}
	return true;
}

/* That of a new share is being made just now (share-files). */
static void await_directory(int root, const char *name)
{
	struct stat st;

	while (fstatat(root, name, &st, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
		poll(NULL, 0, LOOK_MS);
}

int share_owner_worker(int argc, char **argv)
{
	struct worker_context context;
	int64_t user, group;

	if (argc != 5 || argv[1][0] != '/' || !number_in(argv[3], 1, INT32_MAX, &user) ||
	    !number_in(argv[4], 1, INT32_MAX, &group))
		return worker_usage("expected DIRECTORY SHARE USER-ID GROUP-ID");
	worker_load_only(&context, argv[2]);
	const struct cluster_share *share = cluster_find_share(context.cluster, argv[2]);
	if (!share)
		return 0;
	int root = open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (root < 0) {
		log_warn("open %s", argv[1]);
		return 1;
	}
	if (!await_turn(&context, share, root, (uid_t)user))
		return 0;
	await_directory(root, share->name);
	return !owner_give(root, share->name, (uid_t)user, (gid_t)group);
}
