/* `files diff` and `files delete`: for the operator of a hacked site. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/exclude.h"
#include "services/operation/backup/proof.h"
#include "services/operation/examine/site_path.h"
#include "src/base/descriptor.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/site/served.h"

struct diff {
	const char *excluded; /* relative to the site's directory */
	bool json, complete;
};

/* One directory. `other`: the same one on the side that is not walked; -1: there is none. */
struct level {
	struct diff *diff;
	const char *path;
	int other;
};

static void print_change(const struct diff *diff, const char *change, const char *path, mode_t mode)
{
	char *shown = site_path_show(path);
	bool first = true;

	if (diff->json) {
		json_open(&first, NULL, '{');
		json_string(&first, "change", change);
		json_string(&first, "path", shown);
		json_bool(&first, "directory", S_ISDIR(mode));
		json_close(&first, '}');
	} else {
		printf("%-8s  %s%s\n", change, shown, S_ISDIR(mode) ? "/" : "");
	}
	free(shown);
}

static void warn_of(struct diff *diff, const char *path)
{
	if (errno == ENOENT)
		return;
	const char *why = errno == ELOOP ? "it is nested too deeply" : strerror(errno);
	char *shown = site_path_show(path);
	log_warnx("not compared (%s): %s", why, shown);
	free(shown);
	diff->complete = false;
}

/* Walks the backup's copy. */
static int find_deleted(void *owner, int copy, const char *name, int depth)
{
	const struct level *level = owner;
	struct stat st;

	(void)depth;
	if (tree_has(level->other, name) || fstatat(copy, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return 0;
	char *path = site_path_join(level->path, name);
	print_change(level->diff, "deleted", path, st.st_mode);
	free(path);
	return 0;
}

static tree_each compare_entry;

/* Closes both. `copy` may be -1. */
static void compare_directory(struct diff *diff, const char *path, int live, int copy, int depth)
{
	if (live < 0 ||
	    tree_walk(live, depth, &(struct level){diff, path, copy}, compare_entry) < 0 ||
	    (copy >= 0 &&
	     tree_walk(copy, depth, &(struct level){diff, path, live}, find_deleted) < 0))
		warn_of(diff, path);
	fd_close(live, fd_close(copy, 0));
}

/* Walks the site. */
static int compare_entry(void *owner, int live, const char *name, int depth)
{
	const struct level *level = owner;
	struct diff *diff = level->diff;
	struct stat st;

	if (depth == 0 && served_is_kept(name))
		return 0;
	char *path = site_path_join(level->path, name);
	if (fstatat(live, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		warn_of(diff, path);
	} else if (exclude_matches(diff->excluded, path)) {
		print_change(diff, "excluded", path, st.st_mode);
	} else {
		if (!proof_is_same(live, level->other, name, st.st_mode))
			print_change(diff, tree_has(level->other, name) ? "changed" : "added", path,
				     st.st_mode);
		const int copy = tree_open(level->other, name);
		if (S_ISDIR(st.st_mode))
			compare_directory(diff, path, tree_open(live, name), copy, depth + 1);
		else
			fd_close(copy, 0);
	}
	free(path);
	return 0;
}

void request_diff(struct worker_context *context, const struct request *request)
{
	const char *site = task_site(context->cluster, request->site)->name, *name = NULL;

	task_lock(site, true);
	const int live = site_path_open(site, "", &name);
	const struct snapshot snapshot = snapshot_find(context->cluster, request);
	struct diff diff = {exclude_below(snapshot.excluded, task_text(DATA "/%s", site)),
			    request->json, true};
	const int copy = proof_open_copy(context->cluster, &snapshot);

	answer_is_whole();
	compare_directory(&diff, "", live, copy, 0);
	fflush(stdout);
	proof_remove_copy();
	if (!diff.complete)
		exit(answer_end(1));
}

static int delete_entry(void *unused, int fd, const char *name, int depth)
{
	(void)unused;
	(void)depth;
	return tree_remove(fd, name);
}

/*
 * Only of a suspended site. Its code cannot put the file back, and the web nodes forget their cached
 * copies when it resumes. This node may not be its file server, and cannot recall them.
 */
void request_delete(struct worker_context *context, const struct request *request)
{
	const char *site = request->site, *shown = site_path_show(request->path), *name = NULL;

	task_lock(site, true);
	worker_reload(context);
	if (task_site(context->cluster, site)->suspended != SITE_SUSPENDED)
		fatalx("expected a suspended site: run `supervisor suspend %s` first", site);
	if (changeover_is_unfinished(site))
		fatalx("%s is being restored", site);
	const int parent = site_path_open(site, request->path, &name);
	/* That directory records the site's user (owners.h), and PHP would not make it again. */
	if ((strcmp(request->path, SESSIONS) == 0
		     ? tree_walk_below(parent, name, 0, NULL, delete_entry)
		     : tree_remove(parent, name)) < 0)
		fatal("delete %s", shown);
	task_sync();
	answer_line(task_text("deleted %s", shown));
}
