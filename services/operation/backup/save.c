#include "services/operation/backup/save.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/operation/backup/exclude.h"
#include "services/operation/backup/jobs.h"
#include "services/operation/backup/lost.h"
#include "services/operation/backup/purged.h"
#include "services/operation/backup/repository.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/snapshot.h"
#include "services/operation/backup/survey.h"
#include "services/sites/database/feature.h"
#include "services/storage/quota/feature.h"
#include "src/base/log.h"
#include "src/config/config.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define TRIES	    3
#define HOLES_BYTES ((uint64_t)1 << 30) /* restic reads holes, and no quota counts them */
#define ENTRY_BYTES 8192 /* a directory is left out if restic has less memory for each entry */

struct attempt {
	struct restic restic;
	int code;
	char id[65]; /* "": it has made no snapshot */
};

/* Of the paths that restic may read. */
static void take_snapshot(const struct cluster *cluster, struct attempt *a, bool may_create)
{
	struct restic *restic = &a->restic;
	FILE *output = restic_capture(restic);
	char line[200];

	restic_add(restic, "--no-scan");
	restic_add(restic, "--quiet=false");
	restic_add(restic, task_text("--host=%s", cluster->name));
	for (size_t i = 0; i < CONFINE_PATHS; i++)
		if (restic->confinement.read[i] && task_exists(restic->confinement.read[i]))
			restic_add(restic, restic->confinement.read[i]);
	if (!restic->site)
		task_claim(JOB_CHECK);
	a->code = repository_write(cluster, restic);
	if (a->code == RESTIC_NO_REPOSITORY) {
		if (!may_create)
			fatalx("the repository has disappeared; `supervisor backup now` creates a "
			       "new one");
		restic_run(cluster, &(struct restic){{"init"}, .site = restic->site});
		a->code = repository_write(cluster, restic);
	}
	if (a->code == RESTIC_INCOMPLETE && restic->only_vanished)
		a->code = 0;
	for (rewind(output); fgets(line, sizeof(line), output);)
		if (sscanf(line, "snapshot %64[0-9a-f] saved", a->id) == 1)
			break;
	fclose(output);
}

static void mark_incomplete(const struct cluster *cluster, const struct attempt *a)
{
	struct restic tag = {{"tag", "--add=incomplete", a->id}, .site = a->restic.site};

	if (a->id[0] && repository_write(cluster, &tag) != 0)
		log_warnx("cannot mark the snapshot %s as incomplete: %s", a->id, tag.said);
}

static const char *excluded_by_settings(const struct cluster_share *site)
{
#define LINE(name) name "\n"
	const char *list = SHARE_PRESENT(LINE) SHARE_PAST(LINE);
	const struct words *paths = &backup_site(site)->exclude;

	for (size_t i = 0; i < paths->count; i++)
		list = task_text("%s%s\n", list, exclude_pattern(paths->word[i], true));
	return list;
}

static void add_excludes(struct restic *restic, const struct survey *survey)
{
	for (char *list = task_text("%s", survey->excluded); list && *list;)
		restic_add(restic, task_text("--exclude=%s/%s", survey->top, strsep(&list, "\n")));
}

/* A further try reads only what has changed. */
static bool save_files(const struct cluster *cluster, const struct restic *restic,
		       struct survey plan, bool may_create)
{
	for (int try = 1;; try++) {
		struct attempt attempt = {.restic = *restic};
		struct survey survey = plan;
		survey_begin(&survey);
		add_excludes(&attempt.restic, &survey);
		take_snapshot(cluster, &attempt, may_create);
		if (attempt.code != 0)
			mark_incomplete(cluster, &attempt);
		const enum survey_change change = survey_end(&survey);
		if (attempt.code == RESTIC_NO_MEMORY && !plan.entries_max) {
			plan.entries_max = backup_memory(cluster) / ENTRY_BYTES;
			continue;
		}
		restic_expect(&attempt.restic, attempt.code);
		if (change == SURVEY_MOVED)
			mark_incomplete(cluster, &attempt);
		if (change == SURVEY_MOVED && try >= TRIES)
			fatalx("a directory was renamed during each of %d tries, lastly to %s", try,
			       survey.moved);
		/* A busy site is always SURVEY_CHANGED. */
		if (change == SURVEY_MOVED || (change == SURVEY_CHANGED && try == 1)) {
			sleep(1); /* times are compared in seconds */
			continue;
		}
		if (survey.left_out)
			log_warnx("%zu left out, to be replaced, removed or named in "
				  "`backup-exclude`: %s",
				  survey.left_out, survey.note);
		return !survey.left_out;
	}
}

bool save_site(const struct cluster *cluster, const struct cluster_share *site, bool may_create)
{
	const char *top = task_text(DATA "/%s", site->name),
		   *dump = task_text(DUMP_PATH, site->name);
	const time_t purge = purged_time(site->name);

	close(task_open(top));
	const char *repository = repository_choose(cluster, site->name);
	const bool wanted = database_site(site)->enabled,
		   dumped = wanted && site_database_save(site->name, dump);
	char **extra = dumped ? site_database_extra_dumps(dump) : (char *[]){NULL};
	const struct lost lost = dumped ? lost_find(cluster, site) : (struct lost){0};
	struct restic restic = {
		{"backup", task_text("--tag=site:%s", site->name)},
		.site = repository,
		.confinement.read = {[2] = top,
				     dumped ? dump : NULL,
				     *extra ? task_text("%s" EXTRA_DUMPS, dump) : NULL},
		.limited = repository != NULL};
	const struct survey plan = {.top = top,
				    .excluded = excluded_by_settings(site),
				    .holes_max = MAX(HOLES_BYTES, quota_site(site)->bytes)};

	const char *tags = dumped ? "--tag=database" : "--tag=incomplete";
	for (; *extra; extra++)
		tags = task_text("%s,extra:%s", tags, *extra);
	if (lost.tags)
		tags = task_text("%s%s", tags, lost.tags);
	if (wanted)
		restic_add(&restic, tags);
	if (purge)
		restic_add(&restic, task_text("--tag=since:%ld", purge));
	const bool whole = save_files(cluster, &restic, plan, may_create);
	if (wanted && !dumped)
		fatalx("only the files are saved, not the database");
	lost_record(cluster, site->name, &lost);
	if (lost.warning)
		log_warnx("%s", lost.warning);
	return whole && !lost.warning;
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

void save_settings(const struct cluster *cluster, bool may_create)
{
	const char *config = getenv("SUPERVISOR_CONFIG");
	struct attempt attempt = {
		.restic = {{"backup", "--tag=cluster"},
			   .confinement.read = {[2] = SAVE_SETTINGS,
						(DATA "/" CERTIFICATES),
						(DATA "/" SSH_KEYS),
						(PURGED_FILE),
						task_text("%s/services", config),
						task_text("%s/profiles", config)}}};

	task_make(SAVE_SETTINGS, 0700, 0);
	task_write(
		SAVE_SETTINGS "/cluster.conf",
		task_read(task_text("%s/" CLUSTER_COPY "/cluster.conf", getenv("SUPERVISOR_RUN"))),
		0600);
	task_write(SAVE_SETTINGS "/secrets",
		   shared_secrets(task_read(task_text("%s/node.conf", config))), 0600);
	take_snapshot(cluster, &attempt, may_create);
	if (attempt.code != 0)
		mark_incomplete(cluster, &attempt);
	restic_expect(&attempt.restic, attempt.code);
}
