/* Prepares the state `next` of a changeover (changeover.h), from a backup or from a live site. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/clone.h"
#include "services/operation/backup/jobs.h"
#include "services/operation/backup/kept.h"
#include "services/operation/backup/proof.h"
#include "services/operation/backup/purged.h"
#include "services/operation/backup/request.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/snapshot.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/site/served.h"

#define NEW_SITE_S 600

/* The other sites need the disk meanwhile. */
static void require_room(uint64_t bytes)
{
	struct statvfs disk;

	if (statvfs(DATA, &disk) < 0)
		fatal("measure " DATA);
	const uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
	if (bytes > free_bytes / 4 * 3)
		fatalx("the copy has %lu MiB, and the disk has %lu MiB free; --force tries it "
		       "anyway",
		       bytes >> 20, free_bytes >> 20);
}

static void fetch(const struct cluster *cluster, const struct request *request, bool database,
		  const char *next)
{
	const struct snapshot snapshot = snapshot_find(cluster, request);
	char *directory = task_text(DATA "/%s/%s", request->source, request->path),
	     *last = strrchr(directory, '/');

	*last++ = '\0';
	proof_clean();
	if (database && !snapshot.database)
		fatalx("that backup has no database: choose another with --as-of, or only the "
		       "files with --path=/");
	if (snapshot.database && request->database && !database) {
		log_warnx("that backup has a database, but %s lacks `database = yes`",
			  request->site);
		/* A clone or a rebuilt site takes its keys from a site that has given it up. */
		if (task_site(cluster, request->site)->suspended != SITE_EMPTY)
			fatalx("add that key, or restore only the files with --path=/");
	}
	if (request->files && !*last && !request->force)
		require_room(snapshot.bytes);
	if (request->files)
		snapshot_fetch_files(cluster, &snapshot, directory, *last ? last : NULL, next);
	if (database)
		snapshot_fetch_dump(cluster, &snapshot, "next/" STATE_DUMP);
}

static void copy(const struct request *request, bool database, const char *next)
{
	struct tree_count count = {0};

	if (changeover_is_unfinished(request->source))
		fatalx("%s is being restored", request->source);
	log_info("copying %s", request->source);
	if (tree_measure(task_open(task_text(DATA "/%s", request->source)), &count) < 0)
		log_warn("the copy may not fit: measure %s", request->source);
	if (!request->force)
		require_room(count.bytes);
	clone_copy_files(request->source, task_text("%s/files", next));
	if (database && !site_database_save(request->source, "next/" STATE_DUMP))
		exit(1);
}

/* Other services make its directory and its database. */
static void await_new_site(const char *site, bool database)
{
	const char *sessions = task_text(DATA "/%s/" SESSIONS, site);
	char name[DATABASE_NAME_BYTES];

	for (int waited = 0; !task_exists(sessions) || (database && !name_published(site, name));
	     waited++, sleep(1))
		if (waited == NEW_SITE_S)
			fatalx("%s has no directory or no database yet: see `supervisor why`",
			       site);
}

/* A clone or a rebuilt site takes its keys from a site that may have given one up. */
static void require_databases(const struct cluster_share *site, bool force)
{
	const char *name = site_database_lacking(site->name, "next/" STATE_DUMP);

	if (!name)
		return;
	log_warnx("that copy has the database %s, which is not in `databases` of %s", name,
		  site->name);
	if (!force && site->suspended != SITE_EMPTY)
		fatalx("add it, or restore without it with --force");
}

static void prepare(const struct cluster *cluster, const struct cluster_share *site,
		    const struct request *request)
{
	const char *next = task_text(RESTORE_FOLDER "/%s/next", site->name);
	const bool database = request->database && database_site(site)->enabled;

	if (!database && !request->files)
		fatalx("%s: found no database, expected a site with `database = yes`", site->name);
	if (site->suspended == SITE_EMPTY)
		await_new_site(site->name, database);
	if (database)
		extra_await(site, &(struct database){.name = site_database_name(site->name),
						     .socket = CLIENT_SOCKET});
	task_make("next", 0700, PARKED_USER);
	if (request->files)
		task_make("next/files", 0700, PARKED_USER);
	if (request->as_of)
		fetch(cluster, request, database, next);
	else
		copy(request, database, next);
	task_make("next", 0700, 0);
	require_databases(site, request->force);
	task_write("next/path", request->path, 0600);
	if (request->action == ACTION_CLONE)
		clone_adapt(request->source, site, database, "next/files");
}

void request_restore(struct worker_context *context, const struct request *request)
{
	const bool clone = request->action == ACTION_CLONE, undo = request->action == ACTION_UNDO;

	task_site(context->cluster, request->site);
	task_lock(request->site, true);
	changeover_enter(request->site, request->force && request->database);
	worker_reload(context);
	const struct cluster_share *site = task_site(context->cluster, request->site);
	if (clone && site->suspended != SITE_EMPTY)
		fatalx("the site %s exists already", site->name);
	if (!undo)
		prepare(context->cluster, site, request);
	worker_reload(context); /* that may have taken hours */
	site = task_site(context->cluster, request->site);
	changeover_install(site, request);
	if (!clone)
		kept_list(site->host);
	answer_line(clone ? task_text("%s is a copy of %s", site->host, request->source)
			  : task_text("%s is restored; `restore %s --back` undoes this", site->host,
				      site->host));
}

void request_discard(struct worker_context *context, const struct request *request)
{
	task_site(context->cluster, request->site);
	task_lock(request->site, true);
	answer_line(task_text("deleted %zu of the kept states of %s",
			      changeover_discard(request->site, request->as_of), request->site));
}

/* Services keep these directories open, so only the files in them are replaced. */
static int install_key(void *owner, int fd, const char *name, int depth)
{
	const int to = *(int *)owner;
	struct stat st;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (!S_ISDIR(st.st_mode))
		return fchownat(fd, name, st.st_uid % PARKED_USER, st.st_gid, AT_SYMLINK_NOFOLLOW) <
				       0
			       ? -1
			       : renameat(fd, name, to, name);
	if (mkdirat(to, name, 0700) < 0 && errno != EEXIST)
		return -1;
	int below = tree_open(to, name);
	if (below < 0 || fchown(below, st.st_uid % PARKED_USER, st.st_gid) < 0 ||
	    fchmod(below, st.st_mode & 0777) < 0)
		return -1;
	return fd_close(below, tree_walk_below(fd, name, depth, &below, install_key));
}

void request_keys(struct worker_context *context, const struct request *request)
{
	const struct snapshot snapshot = snapshot_find(context->cluster, request);
	int data = task_open(DATA);

	task_lock(JOB_CLUSTER, true);
	changeover_enter(JOB_CLUSTER, false);
	task_make("next", 0700, PARKED_USER);
	snapshot_fetch_files(context->cluster, &snapshot, DATA, NULL,
			     RESTORE_FOLDER "/" JOB_CLUSTER "/next");
	task_sync();
	const int files = task_open("next/files");
	if (install_key(&data, files, CERTIFICATES, 0) < 0 ||
	    install_key(&data, files, SSH_KEYS, 0) < 0)
		fatal("install the keys");
	purged_install("next/files");
	task_remove("next");
	task_sync();
	answer_line("the keys are restored; reboot each web and php node in turn, which may have "
		    "cached others");
}
