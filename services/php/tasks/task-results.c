/*
 * Worker `@task-results DIRECTORY`, on the data nodes: raises the alarm `cron` for tasks that keep
 * failing, hang, or were not started. The php nodes cannot: a site that rests has no process there,
 * and neither has one whose tasks are not started.
 *
 * A site's results (results.h) are read only by its file server, and only while a task is due, runs
 * or has failed.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "services/node/outgoing/feature.h"
#include "services/php/tasks/crontab.h"
#include "services/php/tasks/feature.h"
#include "services/php/tasks/results.h"
#include "src/base/log.h"
#include "src/site/quarantine.h"
#include "src/site/serving.h"
#include "src/syntax/moment.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define LOOK_MS	    20000
#define LATE_S	    300 /* longer than a takeover, or the wait for room on a php node */
#define LOOK_BACK_S (25L * 3600)
#define FAILURES    3
#define FAILED_S    3600 /* a single failure counts if no run follows for so long */
#define SEE	    "; see `site show %s`"
#define HUNG_S	    (24L * 3600)

struct task {
	const char *text;
	struct cron cron;
	time_t due;   /* the first time since its last start; 0: none has come */
	bool settled; /* nothing can change before it is due */
};

struct site {
	const struct cluster_share *config;
	struct task *task;
	size_t tasks;
	time_t until; /* the last minute that was looked at; 0: none */
};

struct watcher {
	struct worker_context context;
	struct arena arena;
	const char *directory;
	struct site *site; /* by their place in the cluster file */
};

/* A task that the site had before keeps its state. `before` may be NULL. */
static void load_site(struct arena *arena, struct site *site, const struct site *before)
{
	static struct config_report ignored;
	const struct place place = {&ignored, "", 0, ""};
	const struct words *lines = &tasks_site(site->config)->cron;
	struct crontab table = crontab_of(site->config);

	site->until = before && before->tasks ? before->until : 0;
	site->task = allocated(arena_alloc(arena, (lines->count + 1) * sizeof(*site->task)));
	for (size_t i = 0; i < lines->count; i++) {
		struct task task = {0};
		for (size_t k = 0; before && k < before->tasks; k++)
			if (strcmp(before->task[k].text, lines->word[i]) == 0)
				task = before->task[k];
		task.text = lines->word[i];
		if (crontab_parse(arena, &place, &table, task.text, &task.cron) &&
		    task.cron.command.count > 0)
			site->task[site->tasks++] = task;
	}
}

static void load_sites(struct watcher *w, const struct cluster *before)
{
	const struct cluster *cluster = w->context.cluster;
	struct arena arena = {0};
	struct site *site =
		allocated(arena_alloc(&arena, (cluster->share_count + 1) * sizeof(*site)));

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *was =
			before ? cluster_find_share(before, cluster->share[i].name) : NULL;
		site[i] = (struct site){.config = &cluster->share[i]};
		load_site(&arena, &site[i], was ? &w->site[was - before->share] : NULL);
	}
	arena_free(&w->arena);
	w->arena = arena;
	w->site = site;
}

/* In a minute after the first, up to the second; 0: in none. An image may lack the time zones. */
static time_t first_due(const struct cron *cron, time_t after, time_t until)
{
	if (!cron_has_zone(cron) || !cron_was_due(cron, after, until))
		return 0;
	while (until - after > 60) {
		const time_t middle = after + (until - after) / 120 * 60;
		if (cron_was_due(cron, after, middle))
			until = middle;
		else
			after = middle;
	}
	return until;
}

/* Returns whether there is nothing more to expect. A command may hold a token, so none is quoted. */
static bool judge(const char *site, size_t number, struct task *task, const char *file, time_t now)
{
	const struct task_result result = result_find(file, task->text);
	const time_t begun = strtoll(file, NULL, 10);
	char when[MOMENT_BYTES], how[RESULT_TEXT_BYTES];

	/* A run that has not ended stands for the next ones. Without results, the turn tells. */
	if ((result.known && !result.running ? MAX(result.start, result.end) : begun) >= task->due)
		task->due = 0;
	if (task->due && now - task->due >= LATE_S)
		alarm_add("cron/missed", site,
			  "task %zu of %s was due at %s, and was not started" SEE, number, site,
			  moment_text(task->due, when), site);
	else if (result.running && now - result.start >= HUNG_S)
		alarm_add("cron/hung", site,
			  "task %zu of %s has run since %s, so it is not started again" SEE, number,
			  site, moment_text(result.start, when), site);
	else if (result.failures >= FAILURES || (result.failures && now - result.end >= FAILED_S))
		alarm_add("cron/fails", site, "task %zu of %s ends %s" SEE, number, site,
			  result_describe(result.code, how), site);
	return !task->due && !result.running && !result.failures;
}

/* What was due before this process knew the site, as far as the results tell. */
static void look_back(struct site *site, const char *file, time_t minute)
{
	for (struct task *task = site->task; task < site->task + site->tasks; task++) {
		const struct task_result result = result_find(file, task->text);
		const time_t since =
			MAX(MAX(result.known, MAX(result.start, result.end)), minute - LOOK_BACK_S);
		task->due = result.known && !result.running
				    ? first_due(&task->cron, since - since % 60, minute)
				    : 0;
		task->settled = false;
	}
}

static void look_at(const struct watcher *w, struct site *site, time_t now)
{
	const char *name = site->config->name, *file = NULL;
	const time_t minute = now - now % 60;

	if (!site->until)
		look_back(site, file = results_read(w->directory, name), minute);
	for (struct task *task = site->task; task < site->task + site->tasks; task++) {
		if (!task->due && site->until)
			task->due = first_due(&task->cron, MAX(site->until, minute - LOOK_BACK_S),
					      minute);
		if (task->settled && !task->due)
			continue;
		file = file ? file : results_read(w->directory, name);
		task->settled = judge(name, (size_t)(task - site->task) + 1, task, file, now);
	}
	site->until = minute;
}

static void look(const struct watcher *w)
{
	const time_t now = time(NULL);

	for (size_t i = 0; now >= CLOCK_SET_S && i < w->context.cluster->share_count; i++) {
		struct site *site = &w->site[i];
		if (site->tasks == 0)
			continue;
		if (site->config->suspended || site_is_arriving(site->config) ||
		    quarantine_has(site->config->name)) {
			site->until = now - now % 60;
			for (size_t k = 0; k < site->tasks; k++)
				site->task[k].due = 0;
		} else if (serving_is(site->config->address->name, NULL)) {
			look_at(w, site, now);
		} else {
			site->until = 0;
		}
	}
	alarms_raise(false);
}

int task_results_worker(int argc, char **argv)
{
	static struct watcher w;
	const int reload = worker_reload_signal();

	if (argc != 2)
		return worker_usage("expected DIRECTORY");
	w.directory = argv[1];
	worker_load(&w.context);
	load_sites(&w, NULL);
	worker_ready();
	for (;;) {
		look(&w);
		const struct cluster *before = worker_pause(&w.context, reload, LOOK_MS);
		if (before)
			load_sites(&w, before);
	}
}
