#include "services/backup/changeover.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/backup/confine.h"
#include "services/backup/site_database.h"
#include "services/backup/suspend.h"
#include "services/backup/task.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/served.h"
#include "src/syntax/values.h"

#define JOURNAL "journal"

/* Stored as these numbers. Each is written before its work begins. */
enum step { STEP_NONE, STEP_SUSPEND, STEP_DATABASE, STEP_FILES_OUT, STEP_FILES_IN, STEP_DONE };

struct changeover {
	const char *site, *state;
	int place;	  /* the directory of the site whose entries change; -1: none do */
	const char *only; /* the one entry; NULL: all but the cluster's own */
};

static void begin_step(const struct changeover *c, enum step step)
{
	task_sync();
	task_write(JOURNAL, task_text("%d %s", step, c->state), 0600);
	task_sync();
}

static const char *in_state(const struct changeover *c, const char *name)
{
	return task_text("%s/%s", c->state, name);
}

static void open_place(struct changeover *c)
{
	char *path = task_read(in_state(c, "path"));

	c->place =
		task_exists(in_state(c, "files")) ? task_open(task_text(DATA "/%s", c->site)) : -1;
	for (const char *part = NULL; c->place >= 0 && strchr(path, '/');) {
		part = strsep(&path, "/");
		c->place = tree_close(c->place, tree_open(c->place, part));
		if (c->place < 0)
			fatalx("found no directory \"%s\" on that path in the site: restore that "
			       "directory instead",
			       part);
	}
	c->only = *path ? path : NULL;
}

struct move {
	const char *only;
	int to;
	bool any;
};

static int move_entry(void *owner, int fd, const char *name, int depth)
{
	struct move *move = owner;

	(void)depth;
	if (move->only ? strcmp(name, move->only) != 0 : served_is_kept(name))
		return 0;
	move->any = true;
	return renameat(fd, name, move->to, name);
}

/* A directory that changes while it is read may hide entries, so it is read again. */
static void move_entries(const struct changeover *c, int from, int to)
{
	for (struct move move = {c->only, to, true}; move.any;) {
		move.any = false;
		if (tree_walk(from, 0, &move, move_entry) < 0)
			fatal("move the files of %s", c->site);
	}
}

static void clean(void)
{
	if (task_exists(JOURNAL)) {
		task_remove(JOURNAL);
		task_sync();
	}
	task_remove("trash");
	task_remove("next");
	task_remove("old");
}

static void finish(const char *site)
{
	if (task_exists("old/files"))
		confine_park(task_open("old/files"));
	if (task_exists("old") && task_exists("before"))
		task_rename("before", "trash");
	if (task_exists("old"))
		task_rename("old", "before");
	const enum site_suspension to =
		task_exists("before/suspended") ? SITE_SUSPENDED : SITE_SERVED;
	suspend_change(site, SITE_RESTORING, to);
	suspend_change(site, SITE_EMPTY, to);
}

static void undo(struct changeover *c, enum step step, bool force)
{
	if (step >= STEP_FILES_OUT)
		open_place(c);
	if (step >= STEP_FILES_IN) {
		move_entries(c, c->place, task_open(in_state(c, "files")));
		confine_park(task_open(in_state(c, "files")));
		begin_step(c, STEP_FILES_OUT);
	}
	if (step >= STEP_FILES_OUT) {
		move_entries(c, task_open("old/files"), c->place);
		begin_step(c, STEP_DATABASE);
	}
	if (step >= STEP_DATABASE && !force && task_exists("old/" STATE_DUMP))
		site_database_load(c->site, "old/" STATE_DUMP);
	begin_step(c, STEP_SUSPEND);
	if (!force)
		suspend_change(c->site, SITE_RESTORING, SITE_SERVED);
	log_info("%s: an interrupted restore is undone", c->site);
}

void changeover_enter(const char *site, bool force)
{
	const char *folder = task_text(RESTORE_FOLDER "/%s", site);
	char *state = NULL;

	task_make(RESTORE_FOLDER, 0711, 0);
	task_make(folder, 0711, 0);
	if (chdir(folder) < 0)
		fatal("enter %s", folder);
	const long step = strtol(task_read(JOURNAL), &state, 10);
	if (step == STEP_DONE)
		finish(site);
	else if (step > STEP_NONE && step < STEP_DONE && *state)
		undo(&(struct changeover){.site = site, .state = state + 1}, (enum step)step,
		     force);
	else if (task_exists(JOURNAL))
		fatalx("cannot understand %s/" JOURNAL, folder);
	clean();
}

static void install_files(struct changeover *c, uid_t user)
{
	const int files = task_open(in_state(c, "files"));

	open_place(c); /* again, now that the site cannot change it */
	task_make("old/files", 0700, 0);
	task_write("old/path", task_read(in_state(c, "path")), 0600);
	begin_step(c, STEP_FILES_OUT);
	move_entries(c, c->place, task_open("old/files"));
	begin_step(c, STEP_FILES_IN);
	confine_unpark(files, user);
	move_entries(c, files, c->place);
	if (!c->only && fchmod(c->place, SHARE_MODE) < 0)
		fatal("set the mode of the site's directory");
}

void changeover_install(const struct cluster_share *site, const struct request *request)
{
	struct changeover c = {.site = site->name,
			       .state = request->action == ACTION_UNDO ? "before" : "next"};
	const char *dump = in_state(&c, STATE_DUMP);

	open_place(&c);
	if (task_exists(dump))
		site_database_check(c.site, dump);
	task_make("old", 0700, 0);
	if (request->suspended)
		task_write("old/suspended", "", 0600);
	log_info("suspending %s; if this command is interrupted, the site returns unchanged",
		 c.site);
	begin_step(&c, STEP_SUSPEND);
	suspend_change(c.site, SITE_SERVED, SITE_RESTORING);
	suspend_await(c.site);
	if (task_exists(dump)) {
		if (!site_database_save(c.site, "old/" STATE_DUMP) && !request->force)
			fatalx("the present database cannot be saved; --force restores without a "
			       "copy");
		log_info("loading the database");
		begin_step(&c, STEP_DATABASE);
		site_database_load(c.site, dump);
		if (request->action == ACTION_CLONE)
			site_database_disable_events(c.site);
	}
	if (c.place >= 0)
		install_files(&c, site->user);
	begin_step(&c, STEP_DONE);
	finish(c.site);
	clean();
}

static int recover(const void *site)
{
	struct stat st;

	if (task_lock(site, false) < 0)
		return 0;
	changeover_enter(site, false);
	if (stat("before", &st) == 0 && (time(NULL) - st.st_mtime) / 86400 >= BEFORE_DAYS)
		task_rename("before", "trash");
	task_remove("trash");
	rmdir(task_text(RESTORE_FOLDER "/%s", (const char *)site)); /* if it is empty */
	return 0;
}

bool changeover_recover_all(const struct cluster *cluster)
{
	struct dirent **entry = NULL;
	const int count = scandir(RESTORE_FOLDER, &entry, NULL, NULL);
	bool good = count >= 0 || errno == ENOENT;

	if (!good)
		log_warn("read " RESTORE_FOLDER);
	for (int i = 0; i < count; i++) {
		if (cluster_find_share(cluster, entry[i]->d_name))
			good &= subprocess_wait(subprocess_call(recover, entry[i]->d_name)) == 0;
		free(entry[i]);
	}
	free(entry);
	return good;
}

bool changeover_is_unfinished(const char *site)
{
	char path[sizeof(RESTORE_FOLDER "/" JOURNAL) + NAME_BYTES];

	snprintf(path, sizeof(path), RESTORE_FOLDER "/%s/" JOURNAL, site);
	return tree_has(AT_FDCWD, path);
}
