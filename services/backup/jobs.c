#include "services/backup/jobs.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/backup/restic.h"
#include "services/backup/site_database.h"
#include "services/database/feature.h"
#include "src/base/log.h"
#include "src/config/config.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define SETTINGS    "/tmp/settings"
#define CHECK_PARTS 30 /* all data is read once in so many days */

/* Of the paths that it may read. */
static void take_snapshot(const struct cluster *cluster, struct restic *restic, bool may_create)
{
	size_t count = 0;

	while (restic->word[count])
		count++;
	restic->word[count++] = task_text("--host=%s", cluster->name);
	for (size_t i = 0; i < CONFINE_PATHS; i++)
		if (restic->confinement.read[i] && task_exists(restic->confinement.read[i]))
			restic->word[count++] = restic->confinement.read[i];
	int code = restic_try(cluster, restic);
	if (code == RESTIC_NO_REPOSITORY && !may_create)
		fatalx("the repository has disappeared; `supervisor backup now` creates a new one");
	/* `unlock` removes only locks that are 30 minutes old, as those of a dead node become. */
	if (code == RESTIC_NO_REPOSITORY || code == RESTIC_LOCKED) {
		restic_run(cluster,
			   &(struct restic){.word = {code == RESTIC_LOCKED ? "unlock" : "init"}});
		code = restic_try(cluster, restic);
	}
	if (code != 0 && (code != RESTIC_INCOMPLETE || !restic->only_vanished))
		fatalx("restic backup: %s (exit code %d)", restic->said, code);
}

static void back_up_site(const struct cluster *cluster, const struct cluster_share *site,
			 bool may_create)
{
	const char *top = task_text(DATA "/%s", site->name),
		   *dump = task_text(DUMP_PATH, site->name);
	const bool wanted = database_site(site)->enabled,
		   saved = wanted && site_database_save(site->name, dump);
#define EXCLUDE(name) task_text("--exclude=%s/" name, top),
	struct restic restic = {
		.word = {"backup", "--no-scan",
			 task_text("--tag=site:%s%s", site->name, saved ? ",database" : ""),
			 SHARE_PRESENT(EXCLUDE) SHARE_PAST(EXCLUDE) NULL},
		.confinement.read = {[2] = top, saved ? dump : NULL}};

	close(task_open(top));
	take_snapshot(cluster, &restic, may_create);
	if (wanted && !saved)
		fatalx("only the files are saved, not the database");
}

/* Those of the cluster. The node's own key stays on the node. */
static const char *shared_secrets(const char *text)
{
	static struct config_report ignored;
	static struct arena arena;
	const char *kept = "";
	struct lines lines;
	struct line line;

	if (!lines_init(&lines, &arena, &ignored, "node.conf", text, strlen(text)))
		fatalx("cannot read node.conf");
	while (lines_next(&lines, &line))
		if (strcmp(line.key, "name") != 0 && strcmp(line.key, "secret-key") != 0)
			kept = task_text("%s%s = %s\n", kept, line.key, line.value);
	return kept;
}

static void back_up_cluster(const struct cluster *cluster, bool may_create)
{
	const char *config = getenv("SUPERVISOR_CONFIG");
	struct restic restic = {.word = {"backup", "--no-scan", "--tag=cluster"},
				.confinement.read = {[2] = SETTINGS,
						     (DATA "/" CERTIFICATES),
						     (DATA "/" SSH_KEYS),
						     task_text("%s/services", config),
						     task_text("%s/profiles", config)}};

	task_make(SETTINGS, 0700, 0);
	task_write(
		SETTINGS "/cluster.conf",
		task_read(task_text("%s/" CLUSTER_COPY "/cluster.conf", getenv("SUPERVISOR_RUN"))),
		0600);
	task_write(SETTINGS "/secrets",
		   shared_secrets(task_read(task_text("%s/node.conf", config))), 0600);
	take_snapshot(cluster, &restic, may_create);
}

static void prune_and_check(const struct cluster *cluster)
{
	const struct backup_settings *settings = backup_settings(cluster);
	/* Without --keep-within, a backup of a hacked site would displace that morning's good one. */
	struct restic forget = {.word = {"forget", "--prune", "--group-by=tags", "--keep-within=2d",
					 task_text("--host=%s", cluster->name)}};

	for (size_t i = 0; i < KEEP_KINDS; i++)
		forget.word[5 + i] =
			task_text("--keep-%s=%u", backup_keep_words[i], settings->keep[i]);
	restic_run(cluster, &(struct restic){.word = {"unlock"}});
	/* The site that a dead node was saving must not wait here for that node's lock. */
	restic_run(cluster,
		   &(struct restic){.word = {"check", "--retry-lock=10s",
					     task_text("--read-data-subset=%d/%d",
						       (int)(time(NULL) / 86400 % CHECK_PARTS) + 1,
						       CHECK_PARTS)}});
	/* It exits with 0 if it cannot remove a snapshot. */
	if (!settings->keep_all &&
	    (restic_try(cluster, &forget) != 0 || strstr(forget.said, "unable to remove")))
		fatalx("cannot prune; an append-only repository needs `backup-keep = all`: %s",
		       forget.said);
}

void job_run(const struct cluster *cluster, const char *job, bool may_create)
{
	const struct cluster_share *site = cluster_find_share(cluster, job);

	restic_require(cluster);
	task_make(BACKUP_FOLDER, 0700, 0);
	if (site)
		back_up_site(cluster, site, may_create);
	else if (strcmp(job, JOB_CLUSTER) == 0)
		back_up_cluster(cluster, may_create);
	else
		prune_and_check(cluster);
}

void job_clean(const char *job)
{
	char dump[PATH_MAX];

	snprintf(dump, sizeof(dump), DUMP_PATH, job);
	unlink(dump);
	unlink(SETTINGS "/secrets");
}
