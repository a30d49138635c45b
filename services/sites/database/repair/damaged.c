#include "services/sites/database/repair/damaged.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/worker/alarms.h"

#define KEPT	  "%s/damaged"
#define STAMP	  "%Y-%m-%dT%H%M%SZ"
#define FULLTEXT  "FTS_" /* such a file does not have the name of its table */
#define NEW_S	  10
#define SHOWN_MAX 3 /* tables of one database in the alarm */

/* Open folders of one database. */
struct folders {
	int live, kept;
	bool server_runs;
};

static int open_live(const char *directory, const char *folder)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/files/%s", directory, folder);
	return tree_open(AT_FDCWD, path);
}

/* Closes `parent`. */
static int descend(int parent, const char *name)
{
	if (parent < 0)
		return -1;
	if (mkdirat(parent, name, 0700) < 0 ? errno != EEXIST : fsync(parent) < 0)
		return fd_close(parent, -1);
	return fd_close(parent, tree_open(parent, name));
}

static int create_kept(const char *directory, const char *folder)
{
	char stamp[32];

	clock_utc(stamp, sizeof(stamp), STAMP, time(NULL));
	return descend(descend(descend(tree_open(AT_FDCWD, directory), "damaged"), stamp), folder);
}

static int close_folders(const struct folders *folders, int result)
{
	return fd_close(folders->kept, fd_close(folders->live, result));
}

/* Without the suffix and the partition. */
static int table_length(const char *name)
{
	return (int)strcspn(name, ".#");
}

static bool is_fulltext(const char *name)
{
	return strncmp(name, FULLTEXT, strlen(FULLTEXT)) == 0;
}

/* DROP TABLE complains too, and a new table may have the name before the message is read. */
static bool is_new(const struct folders *folders, const char *definition)
{
	struct stat st;

	return folders->server_runs && fstatat(folders->live, definition, &st, 0) == 0 &&
	       labs(time(NULL) - st.st_mtime) < NEW_S;
}

static int link_file(const struct folders *folders, const char *name)
{
	const bool linked = linkat(folders->live, name, folders->kept, name, 0) == 0;

	return linked || errno == ENOENT || errno == EEXIST ? 0 : -1;
}

static int link_definition(void *folders, int fd, const char *name, int depth)
{
	(void)fd;
	(void)depth;
	if (strcmp(name + table_length(name), ".frm") != 0 || is_new(folders, name))
		return 0;
	return link_file(folders, name);
}

/* The definition of the file's table, and its rows if they are in another file. */
static int link_table(struct folders *folders, const char *name)
{
	char other[NAME_MAX + 8];

	if (is_fulltext(name))
		return tree_walk(folders->live, 0, folders, link_definition);
	snprintf(other, sizeof(other), "%.*s.frm", table_length(name), name);
	if (strcmp(other, name) != 0)
		return link_file(folders, other);
	snprintf(other, sizeof(other), "%.*s.ibd", table_length(name), name);
	return link_file(folders, other);
}

static bool has_links(int folder, const char *name)
{
	struct stat st;

	return fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_nlink > 1;
}

static void keep(const char *directory, const struct table_file *file, bool server_runs)
{
	struct folders folders = {
		.live = open_live(directory, file->folder), .kept = -1, .server_runs = server_runs};
	char definition[NAME_MAX + 8];

	snprintf(definition, sizeof(definition), "%.*s.frm", table_length(file->name), file->name);
	const char *known = tree_has(folders.live, file->name) ? file->name : definition;
	if (tree_has(folders.live, known) && !has_links(folders.live, known) &&
	    !is_new(&folders, definition) &&
	    ((folders.kept = create_kept(directory, file->folder)) < 0 ||
	     link_file(&folders, file->name) < 0 || link_table(&folders, file->name) < 0))
		log_warn("keep the damaged file %s/%s", file->folder, file->name);
	close_folders(&folders, 0);
}

void damaged_keep(const char *directory, const struct table_file *file)
{
	keep(directory, file, true);
}

/* The server calls a file missing whatever has kept it from opening it. */
static bool is_fault_of_file(int folder, const char *name)
{
	const int fd = openat(folder, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 ? fd_close(fd, 1) : errno == EIO;
}

static int move_file(const struct folders *folders, const char *name)
{
	/* The table is on record before the file is gone. */
	if (fsync(folders->kept) < 0 || !is_fault_of_file(folders->live, name))
		return -1;
	/* rename(2) does nothing if both names are links to one file. */
	if (tree_has(folders->kept, name) && has_links(folders->live, name))
		unlinkat(folders->kept, name, 0);
	if (tree_has(folders->kept, name)) {
		errno = EEXIST;
		return -1;
	}
	if (renameat(folders->live, name, folders->kept, name) < 0 || fsync(folders->kept) < 0)
		return -1;
	return fsync(folders->live) < 0 ? -1 : 1;
}

int damaged_set_aside(const char *directory, const struct table_file *file)
{
	struct folders folders = {.live = open_live(directory, file->folder), .kept = -1};
	struct stat st;
	int result = -1;

	if (folders.live < 0 ? errno == ENOENT
			     : fstatat(folders.live, file->name, &st, 0) < 0 && errno == ENOENT) {
		keep(directory, file, false);
		return close_folders(&folders, 0);
	}
	if (folders.live >= 0 && (folders.kept = create_kept(directory, file->folder)) >= 0 &&
	    link_table(&folders, file->name) == 0)
		result = move_file(&folders, file->name);
	if (result < 0)
		log_warn("set the damaged file %s/%s aside", file->folder, file->name);
	else
		log_warnx("moved the damaged file %s/%s to " KEPT, file->folder, file->name,
			  directory);
	return close_folders(&folders, result);
}

/* The tables of one database that still count as damaged. */
struct tally {
	int live;
	bool fulltext;
	size_t count; /* up to one more than is shown */
	char table[SHOWN_MAX + 1][NAME_MAX + 1];
};

static int count_file(void *owner, int kept, const char *name, int depth)
{
	struct tally *tally = owner;
	struct stat before;
	struct stat now;

	(void)depth;
	tally->fulltext |= is_fulltext(name);
	/* DROP TABLE leaves a damaged file of a FULLTEXT index behind. */
	if (is_fulltext(name) || tally->count > SHOWN_MAX ||
	    fstatat(kept, name, &before, AT_SYMLINK_NOFOLLOW) < 0 ||
	    fstatat(tally->live, name, &now, AT_SYMLINK_NOFOLLOW) < 0 ||
	    before.st_ino != now.st_ino)
		return 0;
	char *table = tally->table[tally->count];
	snprintf(table, sizeof(tally->table[0]), "%.*s", table_length(name), name);
	for (size_t i = 0; i < tally->count; i++)
		if (strcmp(tally->table[i], table) == 0)
			return 0;
	tally->count++;
	return 0;
}

static const char *last_name(const char *path)
{
	return strrchr(path, '/') + 1;
}

/* `path` is one of KEPT/TIME/DATABASE. */
static void count_tables(const char *directory, const char *path, struct tally *tally)
{
	tally->live = open_live(directory, last_name(path));
	if (tally->live < 0)
		return;
	tree_walk_below(AT_FDCWD, path, 0, tally, count_file);
	close(tally->live);
}

static int by_database(const void *a, const void *b)
{
	return strcmp(last_name(*(char *const *)a), last_name(*(char *const *)b));
}

/* False: there is none. */
static bool list_kept(const char *directory, glob_t *found)
{
	char pattern[PATH_MAX];

	snprintf(pattern, sizeof(pattern), KEPT "/*/*", directory);
	if (glob(pattern, 0, NULL, found) != 0)
		return false;
	qsort((void *)found->gl_pathv, found->gl_pathc, sizeof(*found->gl_pathv), by_database);
	return true;
}

static void add_alarm(const struct server_view *view, const char *folder, const struct tally *tally)
{
	const struct watched_site *site = limits_site_of_folder(view, folder);

	/* Nobody uses the database of a removed site, or a scratch database. */
	if (tally->count == 0 || (site ? !site->share : strcmp(folder, "mysql") != 0))
		return;
	FILE *to = alarm_begin("database/damaged", site ? site->share->name : NULL);
	fprintf(to, "%s has a damaged ", site ? site->share->name : "the server");
	fputs(tally->fulltext ? "FULLTEXT index" : "table", to);
	for (size_t i = 0; i < tally->count && !tally->fulltext; i++)
		fprintf(to, "%s%s", i ? ", " : " ", i < SHOWN_MAX ? tally->table[i] : "and more");
	fprintf(to, " in %s", folder);
	if (site)
		fprintf(to, ": supervisor restore %s --database", site->share->name);
}

void damaged_add_alarms(const char *directory, const struct server_view *view)
{
	struct tally tally = {0};
	glob_t found;

	if (!list_kept(directory, &found))
		return;
	for (char **path = found.gl_pathv; *path; path++) {
		count_tables(directory, *path, &tally);
		if (path[1] && strcmp(last_name(path[0]), last_name(path[1])) == 0)
			continue;
		add_alarm(view, last_name(*path), &tally);
		tally = (struct tally){0};
	}
	globfree(&found);
}

void damaged_expire(const char *directory, time_t before)
{
	struct stat st;
	glob_t found;

	if (!list_kept(directory, &found))
		return;
	for (char **path = found.gl_pathv; *path; path++) {
		struct tally tally = {0};
		count_tables(directory, *path, &tally);
		if (tally.count > 0 || lstat(*path, &st) < 0 || st.st_mtime >= before)
			continue;
		if (tree_remove(AT_FDCWD, *path) < 0)
			log_warn("remove %s", *path);
		else
			log_info("removed %s: its tables were replaced", *path);
		*strrchr(*path, '/') = '\0';
		rmdir(*path); /* unless it has another database */
	}
	globfree(&found);
}
