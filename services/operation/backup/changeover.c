#include "services/operation/backup/changeover.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/backup/confine.h"
#include "services/operation/backup/exclude.h"
#include "services/operation/backup/kept.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/suspend.h"
#include "services/operation/backup/task.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/mail/folder.h"
#include "services/storage/scrub/walk.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/served.h"
#include "src/site/sessions.h"

#define JOURNAL	 "journal"
#define OLD_DUMP "old/" STATE_DUMP
#define UNPROVED "old/unproved"
#define SEIZED	 "seized" /* the site may be locked out of its database */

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
		c->place = fd_close(c->place, tree_open(c->place, part));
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
	if (renameat(fd, name, move->to, name) == 0)
		return 0;
	if (errno != EIO || !walk_entry_is_damaged(fd, name))
		return -1;
	log_warnx("a damaged file cannot be kept, and is removed");
	return tree_remove(fd, name);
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
		task_sync();
		task_remove(JOURNAL);
		task_sync();
	}
	task_remove("trash");
	task_remove("next");
	task_remove("old");
}

static void note_seizure(void)
{
	task_write(SEIZED, "", 0600);
	task_sync();
}

static void release_database(const char *site)
{
	if (!task_exists(SEIZED))
		return;
	site_database_release(site);
	task_sync();
	task_remove(SEIZED);
}

static void park_old_files(const char *site)
{
	struct changeover old = {.site = site, .state = "old"};
	const char *excluded = task_read("old/excluded");

	if (*excluded) {
		open_place(&old);
		exclude_keep(excluded, task_open("old/files"), old.place);
	}
	confine_park(task_open("old/files"));
}

static void finish(const struct changeover *c)
{
	const char *site = c->site;

	if (task_exists("old/files"))
		park_old_files(site);
	if (task_exists("old")) {
		task_remove(in_state(c, "files")); /* else it would stand for an empty site */
		kept_add("old");
	}
	release_database(site);
	const enum site_suspension to =
		task_exists(KEPT_LATEST "/suspended") ? SITE_SUSPENDED : SITE_SERVED;
	suspend_change(site, SITE_RESTORING, to);
	suspend_change(site, SITE_EMPTY, to);
}

static void undo_files(struct changeover *c, enum step step)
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
	if (rmdir("old/files") < 0 && errno != ENOENT)
		fatal("put all files of %s back", c->site);
}

static void undo_database(const char *site)
{
	if (task_exists(UNPROVED))
		fatalx("%s: a forced restore was interrupted, and the old database cannot be put "
		       "back: repeat `restore --force`",
		       site);
	if (!task_exists(OLD_DUMP))
		return;
	note_seizure();
	if (site_database_replace(site, OLD_DUMP))
		return;
	task_sync();
	kept_add_aside("old");
}

static void undo(struct changeover *c, enum step step)
{
	undo_files(c, step);
	if (step >= STEP_DATABASE)
		undo_database(c->site);
	begin_step(c, STEP_SUSPEND);
	release_database(c->site);
	suspend_change(c->site, SITE_RESTORING, SITE_SERVED);
	log_info("%s: an interrupted restore is undone", c->site);
}

static const char *enter_folder(const char *site)
{
	const char *folder = task_text(RESTORE_FOLDER "/%s", site);

	task_make(RESTORE_FOLDER, 0711, 0);
	task_make(folder, 0711, 0);
	if (chdir(folder) < 0)
		fatal("enter %s", folder);
	return folder;
}

size_t changeover_discard(const char *site, time_t until)
{
	enter_folder(site);
	if (strstr(task_read(JOURNAL), KEPT_LATEST) ||
	    (task_exists(JOURNAL) && !task_exists("old")))
		fatalx("an interrupted restore of %s still needs them: see `log backup`", site);
	task_remove("trash");
	return kept_remove(until);
}

void changeover_enter(const char *site, bool force)
{
	const char *folder = enter_folder(site);
	char *state = NULL;

	const long step = strtol(task_read(JOURNAL), &state, 10);
	struct changeover c = {.site = site, .state = state + 1};
	if (task_exists(JOURNAL) && (step <= STEP_NONE || step > STEP_DONE || !*state))
		fatalx("cannot understand %s/" JOURNAL, folder);
	if (step == STEP_DONE) {
		finish(&c);
	} else if (force && step >= STEP_DATABASE &&
		   (task_exists(OLD_DUMP) || task_exists(UNPROVED))) {
		undo_files(&c, (enum step)step);
		task_remove("old/suspended");
		task_remove("next");
		return;
	} else if (step != STEP_NONE) {
		undo(&c, (enum step)step);
	}
	clean();
}

static void install_files(struct changeover *c, uid_t user)
{
	const int files = task_open(in_state(c, "files"));

	open_place(c); /* again, now that the site cannot change it */
	task_make("old/files", 0700, 0);
	task_write("old/path", task_read(in_state(c, "path")), 0600);
	task_write("old/excluded", task_read(in_state(c, "excluded")), 0600);
	begin_step(c, STEP_FILES_OUT);
	move_entries(c, c->place, task_open("old/files"));
	begin_step(c, STEP_FILES_IN);
	confine_unpark(files, user);
	move_entries(c, files, c->place);
	if (!c->only && fchmod(c->place, SHARE_MODE) < 0)
		fatal("set the mode of the site's directory");
}

/* Here and below: a damaged folder (EIO) must not prevent the restore. */
static void end_sessions(const char *site)
{
	const long count = sessions_end(task_open(task_text(DATA "/%s", site)));

	if (count < 0 && errno != EIO)
		fatal("end the sessions of %s", site);
	if (count < 0)
		log_warn("end the sessions of %s", site);
	if (count > 0)
		log_info("sessions ended: %ld", count);
}

/* It may be spam, or confirm orders that are gone. */
static void hold_mail(const char *site)
{
	const long count = folder_hold(task_open(DATA), site);

	if (count < 0 && errno != EIO)
		fatal("hold the waiting mail of %s", site);
	if (count < 0)
		log_warn("hold the waiting mail of %s", site);
	if (count > 0)
		log_warnx("waiting messages held: %ld; see `mail queue %s`, then `mail resend` or "
			  "`mail delete`",
			  count, site);
}

static bool prove(const char *site, const char *dump, bool force)
{
	return force ? site_database_prove_forced(site, dump) : site_database_prove(site, dump);
}

static void save_database(const char *site, bool force)
{
	log_info("saving the present database, and trying that copy");
	const bool saved = site_database_save_readable(site, OLD_DUMP);

	if (saved && prove(site, OLD_DUMP, force))
		return;
	const char *fault = saved ? "the copy of the present database does not load"
				  : "the present database cannot be saved";
	if (!force)
		fatalx("%s, so nothing was restored; --force restores without a way back", fault);
	log_warnx("%s%s", fault, saved ? "; it is kept all the same" : ", and is given up");
	task_write(UNPROVED, "", 0600);
}

void changeover_install(const struct cluster_share *site, const struct request *request)
{
	struct changeover c = {.site = site->name,
			       .state = request->action == ACTION_UNDO
						? kept_find(site->name, request->as_of)
						: "next"};
	const char *dump = in_state(&c, STATE_DUMP);
	const bool database = task_exists(dump), half_loaded = task_exists(JOURNAL);

	if (half_loaded && !database)
		fatalx("the database of %s is half loaded, and this restore has none", c.site);
	open_place(&c);
	if (database) {
		log_info("trying the dump in a scratch database");
		if (!prove(c.site, dump, request->force))
			fatalx("the dump does not load, so nothing was restored");
	}
	task_make("old", 0700, 0);
	if (request->suspended)
		task_write("old/suspended", "", 0600);
	log_info("suspending %s; if this command is interrupted, the site returns unchanged",
		 c.site);
	if (!half_loaded)
		begin_step(&c, STEP_SUSPEND);
	suspend_change(c.site, SITE_SERVED, SITE_RESTORING);
	suspend_await(c.site);
	if (database) {
		note_seizure();
		site_database_seize(c.site, request->force);
		if (!half_loaded)
			save_database(c.site, request->force);
		log_info("loading the database");
		begin_step(&c, STEP_DATABASE);
		site_database_replace(c.site, dump);
		if (request->action == ACTION_CLONE)
			site_database_disable_events(c.site);
	}
	if (c.place >= 0)
		install_files(&c, site->user);
	const bool whole = c.place >= 0 && !*task_read(in_state(&c, "path"));
	if (database || whole)
		end_sessions(c.site);
	if (whole)
		hold_mail(c.site);
	begin_step(&c, STEP_DONE);
	finish(&c);
	clean();
	if (!request->suspended && site->suspended != SITE_SUSPENDED)
		suspend_await_end(c.site);
}

static int recover(const void *site)
{
	if (task_lock(site, false) < 0)
		return 0;
	changeover_enter(site, false);
	kept_remove(time(NULL) - (time_t)KEPT_DAYS * 86400);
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
	if (cluster_database(cluster))
		scratch_sweep(CLIENT_SOCKET); /* first: an undo may need the room */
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
