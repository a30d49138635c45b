#include "services/sites/database/dumps/dump_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/dumps/dump_filter.h"
#include "src/base/clock.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/budget.h"
#include "src/site/served.h"

#define DUMPS_KEPT 7
#define NIGHT_S	   ((time_t)3 * 3600) /* a day's dump is due from three o'clock on (UTC) */
#define DAY_S	   ((time_t)86400)
#define DAY_LENGTH 10	/* of YYYY-MM-DD */
#define COPIES_MAX 1000 /* that are looked at in a night */
#define DRAFT	   "new" DUMP_SUFFIX

/* The file of the last night. */
static void name_of(time_t now, char name[NAME_MAX])
{
	clock_utc(name, NAME_MAX, "%F" DUMP_SUFFIX, now - NIGHT_S);
}

time_t dump_folder_until_night(time_t now)
{
	return DAY_S - (now - NIGHT_S) % DAY_S;
}

static int open_site(const char *data, const char *site)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", data, site);
	return served_open(AT_FDCWD, path, O_DIRECTORY);
}

bool dump_folder_is_due(const char *data, const char *site, time_t now)
{
	char name[NAME_MAX];
	struct stat st;
	const int top = open_site(data, site);
	const int folder = top < 0 ? -1 : served_open(top, DUMP_FOLDER, O_DIRECTORY);

	name_of(now, name);
	const bool there = folder >= 0 && fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			   S_ISREG(st.st_mode) && st.st_size > 0;
	if (folder >= 0)
		close(folder);
	if (top >= 0)
		close(top);
	return !there;
}

/* A link or FIFO in the folder's place holds no data, and is removed. -1 with errno. */
static int make_folder(int top, const char *site, uid_t user)
{
	struct stat st;

	if (fstatat(top, DUMP_FOLDER, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(st.st_mode) &&
	    !S_ISREG(st.st_mode) && unlinkat(top, DUMP_FOLDER, 0) == 0)
		log_warnx("%s/" DUMP_FOLDER " was no directory, and is replaced", site);
	const bool made = mkdirat(top, DUMP_FOLDER, 0700) == 0;
	if (!made && errno != EEXIST)
		return -1;
	const int folder = served_open(top, DUMP_FOLDER, O_DIRECTORY);
	if (made && folder >= 0 && fchown(folder, user, user) < 0) {
		const int error = errno;
		close(folder);
		unlinkat(top, DUMP_FOLDER, AT_REMOVEDIR);
		errno = error;
		return -1;
	}
	return folder;
}

static bool is_dump(const char *name, const char *suffix)
{
	return strspn(name, "0123456789-") == DAY_LENGTH && strcmp(name + DAY_LENGTH, suffix) == 0;
}

/* The names sort by their day. */
static void remove_old(int folder, const char *suffix, time_t now)
{
	char oldest[NAME_MAX];

	name_of(now - (DUMPS_KEPT - 1) * DAY_S, oldest);
	FOR_EACH_ENTRY (entry, directory_of(tree_open(folder, ".")))
		if (is_dump(entry.name, suffix) && strncmp(entry.name, oldest, DAY_LENGTH) < 0 &&
		    unlinkat(folder, entry.name, 0) < 0)
			log_warn("remove %s", entry.name);
}

/* Neither unlink(2) nor rename(2) removes a directory. */
static void clear_name(int folder, const char *name)
{
	struct stat st;

	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode))
		served_set_aside(folder, name, &st);
}

static int add(int folder, uid_t user, const struct database *database, const char *extra,
	       time_t now)
{
	char name[NAME_MAX];

	name_of(now, name);
	if (extra)
		snprintf(name + DAY_LENGTH, sizeof(name) - DAY_LENGTH, ".%s" DUMP_SUFFIX, extra);
	clear_name(folder, name);
	clear_name(folder, DRAFT);
	unlinkat(folder, DRAFT, 0);
	const int fd =
		openat(folder, DRAFT, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	bool good =
		fd >= 0 && fchown(fd, budget_user(user), user) == 0 && fchmod(fd, BUDGET_MODE) == 0;
	if (!good)
		log_warn("create " DUMP_FOLDER "/" DRAFT);
	good = good && dump_write(database, DUMP_NIGHTLY_MARK ";\n", fd) == 0;
	if (good && (renameat(folder, DRAFT, folder, name) < 0 || fsync(folder) < 0)) {
		log_warn("rename " DUMP_FOLDER "/" DRAFT " to %s", name);
		good = false;
	}
	if (good)
		remove_old(folder, name + DAY_LENGTH, now);
	else
		unlinkat(folder, DRAFT, 0);
	if (fd >= 0)
		close(fd);
	return good ? 0 : -1;
}

/* The databases whose newest dump has not been seen yet. */
struct unseen {
	bool main;
	struct extra_list *extra; /* by `exists` */
};

static bool is_first(bool *unseen)
{
	const bool first = *unseen;

	*unseen = false;
	return first;
}

static bool is_newest(void *context, const char *name)
{
	struct unseen *unseen = context;
	char suffix[NAME_MAX];

	for (size_t i = 0; i < unseen->extra->count; i++) {
		snprintf(suffix, sizeof(suffix), ".%s" DUMP_SUFFIX, unseen->extra->all[i].name);
		if (is_dump(name, suffix))
			return is_first(&unseen->extra->all[i].exists);
	}
	return is_dump(name, DUMP_SUFFIX) && is_first(&unseen->main);
}

/* The main database comes last, because its file means that the night is done. */
static int add_all(int folder, uid_t user, const struct database *own, time_t now)
{
	static struct extra_list list;
	const bool listed = extra_ask(&list, own) == 0;
	int result = listed ? 0 : -1;

	for (const struct extra_database *one = list.all; one < list.all + list.count; one++) {
		const struct database database = {.name = one->in_server, .socket = own->socket};
		if (one->exists && add(folder, user, &database, one->name, now) < 0)
			result = -1;
	}
	if (add(folder, user, own, NULL, now) < 0)
		result = -1;
	if (listed)
		budget_trim(folder, user, budget_of(folder), is_newest,
			    &(struct unseen){true, &list});
	return result;
}

struct expiry {
	time_t until;
	unsigned names;
};

/* An owner's copies (copy.h). The next load would remove them, but there may be none. */
static int expire_copy(void *context, int copies, const char *name, int depth)
{
	struct expiry *expiry = context;
	char pin[NAME_MAX + sizeof(COPY_PIN)];
	struct stat st;

	(void)depth;
	snprintf(pin, sizeof(pin), "%s" COPY_PIN, name);
	if (fnmatch("*.2*-*-*T*Z.*.gz", name, 0) == 0 && !tree_has(copies, pin) &&
	    fstatat(copies, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_mtime <= expiry->until)
		unlinkat(copies, name, 0);
	return ++expiry->names == COPIES_MAX;
}

int dump_folder_add(const char *data, const char *site, const char *database, const char *socket,
		    time_t now)
{
	struct stat owner;
	const int top = open_site(data, site);
	const int folder =
		top < 0 || fstat(top, &owner) < 0 ? -1 : make_folder(top, site, owner.st_uid);
	int result = -1;

	if (folder < 0) {
		log_warn("open %s/%s/" DUMP_FOLDER, data, site);
	} else {
		tree_walk_below(folder, COPY_FOLDER, 0,
				&(struct expiry){.until = now - COPY_KEPT_S}, expire_copy);
		result = add_all(folder, owner.st_uid,
				 &(struct database){.name = database, .socket = socket}, now);
		close(folder);
	}
	if (top >= 0)
		close(top);
	return result;
}
