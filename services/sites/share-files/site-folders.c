/*
 * Worker `@site-folders DIR GROUP`: repairs what the cluster needs in the directories of the sites
 * that this node serves. An owner can delete it, replace it, or change its mode.
 *
 * A repair runs with the rights of the site's user, so the site gains nothing by misleading it. It
 * deletes nothing: what is in the way gets another name.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/php/tasks/feature.h"
#include "services/php/tasks/turn.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/feature.h"
#include "services/sites/mail/folder.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/ssh/uploads.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/budget.h"
#include "src/site/carry.h"
#include "src/site/owners.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/site/visits.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define LOOK_MS	  5000
#define UNSEEN	  5
#define FILES_MAX 100000 /* whose modes are repaired in one folder */
/* In DIR. Its time is the cluster's first start with budgets. */
#define BUDGETS_SINCE ".budgets-since"
#define UPGRADE_S     86400 /* for so long, the other data node may run the earlier release */

struct item {
	const char *folder; /* that it is in; NULL: the site's directory */
	const char *name;
	mode_t mode;  /* its type, and the permissions that it needs */
	bool created; /* the others are created by whoever writes them */
	bool written; /* by the site, so a file of another user is of no use */
	bool (*applies)(const struct cluster_share *site); /* NULL: to every site */
};

static bool has_tasks(const struct cluster_share *site)
{
	return tasks_site(site)->cron.count > 0;
}

static bool has_database(const struct cluster_share *site)
{
	return database_site(site)->enabled;
}

static const struct item items[] = {
	{NULL, SESSIONS, S_IFDIR | 0700, .created = true},
	{NULL, QUEUE_FOLDER, .mode = S_IFDIR | 0700},
	{NULL, PARTIAL, .mode = S_IFDIR | 0700},
	{NULL, ".uploads", .mode = S_IFDIR | 0711}, /* a web node reads a body back */
	{NULL, LOGS, .mode = S_IFDIR | 0700},
	{NULL, SERVED_BY, .mode = S_IFREG},
	{NULL, TURN_FILE, S_IFREG | 0600, .written = true, .applies = has_tasks},
	{NULL, DUMPS, S_IFDIR | 0700, .applies = has_database},
	{DUMPS, COPY_FOLDER, S_IFDIR | 0700, .applies = has_database},
	{DUMPS, NAME_FILE, S_IFREG | 0400, .applies = has_database},
	{DUMPS, NAME_DRAFT, S_IFREG, .applies = has_database},
};

static int add_permissions(int folder, const char *name, const struct stat *st, mode_t needed)
{
	return fchmodat(folder, name, (st->st_mode | needed) & 0777, AT_SYMLINK_NOFOLLOW);
}

/* `chmod -R a-w` has reached the sessions too. */
static int make_writable(void *files, int folder, const char *name, int depth)
{
	struct stat st;

	(void)depth;
	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
	    (st.st_mode & 0600) != 0600)
		add_permissions(folder, name, &st, 0600);
	return ++*(unsigned *)files == FILES_MAX;
}

/* 1: repaired. 0: it needs nothing. -1 with errno. */
static int repair_in(int folder, const struct item *item, uid_t user)
{
	const mode_t needed = item->mode & 0777;
	struct stat st;

	if (fstatat(folder, item->name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		if (errno != ENOENT || !item->created)
			return errno == ENOENT ? 0 : -1;
	} else if ((st.st_mode ^ item->mode) & S_IFMT || (item->written && st.st_uid != user)) {
		if (served_set_aside(folder, item->name, &st) < 0)
			return -1;
	} else if (st.st_uid == user && (st.st_mode & needed) != needed) {
		if (add_permissions(folder, item->name, &st, needed) < 0)
			return -1;
		if (item->created)
			tree_walk_below(folder, item->name, 0, &(unsigned){0}, make_writable);
		return 1;
	} else {
		return 0;
	}
	return item->created && mkdirat(folder, item->name, needed) < 0 && errno != EEXIST ? -1 : 1;
}

static int repair(int top, const struct item *item, uid_t user)
{
	if (!item->folder)
		return repair_in(top, item, user);
	const int folder = tree_open(top, item->folder);
	if (folder < 0)
		return errno == ENOENT ? 0 : -1;
	return fd_close(folder, repair_in(folder, item, user));
}

struct site_state {
	bool seen, adopted;
	bool failing; /* that is logged once */
};

static bool report(const struct cluster_share *site, const struct site_state *state,
		   const char *name, int result)
{
	if (result > 0)
		log_info("%s: repaired %s", site->name, name);
	else if (result < 0 && !state->failing)
		log_warn("%s: repair %s", site->name, name);
	return result >= 0;
}

/* No site can change its name in `root`. */
static int repair_top(int root, const char *name, const struct stat *st, gid_t group)
{
	if (st->st_gid == group && (st->st_mode & 0777) == SHARE_MODE)
		return 0;
	return fchownat(root, name, (uid_t)-1, group, AT_SYMLINK_NOFOLLOW) < 0 ||
			       fchmodat(root, name, SHARE_MODE, 0) < 0
		       ? -1
		       : 1;
}

static void repair_all(int root, int top, const struct cluster_share *site, gid_t group,
		       struct site_state *state)
{
	struct stat st;

	setfsuid(site->user);
	bool good = report(site, state, "its directory",
			   fstat(top, &st) < 0 ? -1 : repair_top(root, site->name, &st, group));
	for (size_t i = 0; i < sizeof(items) / sizeof(*items); i++)
		if (!items[i].applies || items[i].applies(site))
			good &= report(site, state, items[i].name,
				       repair(top, &items[i], site->user));
	setfsuid(geteuid());
	state->failing = !good;
}

/* 0: not known. */
static time_t budgets_since(int root)
{
	const int fd = openat(root, BUDGETS_SINCE, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	struct stat st;

	if (fd >= 0 && fd_close(fd, fstat(fd, &st)) == 0)
		return st.st_mtime;
	log_warn("open " BUDGETS_SINCE);
	return 0;
}

/* Later files are the site's own, whatever their names: it would have free space. */
static void adopt(int root, int top, const struct cluster_share *site)
{
	const unsigned files = budget_adopt(top, site->user, budgets_since(root) + UPGRADE_S);

	if (files > 0)
		log_info("%s: %u logs and dumps no longer count against its quota", site->name,
			 files);
}

static void visit(int root, const struct cluster_share *site, gid_t group, struct site_state *state)
{
	const int top = tree_open(root, site->name);
	struct owners owners;

	if (top < 0)
		return;
	/* A change of user goes by the owners of these folders. */
	if (owners_read(top, &owners) == 0 && owners.top == site->user &&
	    !owners_pending(&owners, site->user)) {
		repair_all(root, top, site, group, state);
		if (!state->adopted)
			adopt(root, top, site);
		state->adopted = true;
	}
	close(top);
}

static void look(const struct cluster *cluster, int root, gid_t group, struct site_state *state)
{
	static struct visits visits;
	bool served[CLUSTER_ADDRESSES_MAX] = {false};

	for (size_t i = 0; i < cluster->address_count; i++)
		served[i] = serving_is(cluster->address[i].name, NULL);
	for (size_t i = 0; i < cluster->share_count; i++)
		visits.seen[i] =
			state[i].seen || !served[cluster->share[i].address - cluster->address];
	visits_plan(&visits, cluster, UNSEEN);
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (!visits.due[i] || !served[site->address - cluster->address])
			continue;
		state[i].seen = true;
		if (!site->suspended && !quarantine_has(site->name))
			visit(root, site, group, &state[i]);
	}
}

int site_folders_worker(int argc, char **argv)
{
	static struct site_state state[CLUSTER_SHARES_MAX];
	struct worker_context context;
	int64_t group = 0;

	if (argc != 3 || !number_in(argv[2], 1, INT32_MAX, &group))
		return worker_usage("expected DIRECTORY GROUP-ID");
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	const int root = tree_open_path(argv[1]);
	if (root < 0)
		fatal("open %s", argv[1]);
	setfsgid((gid_t)group); /* a member may give its directory to the group */
	for (;;) {
		look(context.cluster, root, (gid_t)group, state);
		const struct cluster *before = worker_pause(&context, reload, LOOK_MS);
		if (before)
			SITES_CARRY(before, context.cluster, state);
	}
}
