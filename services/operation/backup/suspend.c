#include "services/operation/backup/suspend.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/backup/task.h"
#include "services/operation/monitor/report.h"
#include "services/operation/settings/cmd_apply.h"
#include "src/clusterfile/current.h"
#include "services/operation/site/site_edit.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

#define TRIES	 5 /* an operator may be applying other settings */
#define PAUSE_S	 3
#define AWAIT_S	 180
#define RESUME_S 30

static struct {
	const char *site;
	enum site_suspension from, to;
} change;

static const char *edit(struct arena *arena, const struct client_options *options, const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	const struct cluster_share *site =
		cluster ? cluster_find_share(cluster, change.site) : NULL;

	(void)options;
	if (!site || site->suspended != change.from)
		return cluster ? text : NULL;
	return site_edit_change(arena, text, site->section, NULL, "suspended",
				change.to == SITE_RESTORING ? "suspended = restoring\n"
				: change.to		    ? "suspended = yes\n"
							    : "");
}

static int apply(const void *log)
{
	const struct client_options options = {.run_dir = getenv("SUPERVISOR_RUN"), .yes = true};

	if (!freopen("/dev/null", "w", stdout) || !freopen(log, "a", stderr))
		return 1;
	const int code = apply_edit(&options, edit);
	fflush(stderr);
	return code;
}

void suspend_change(const char *site, enum site_suspension from, enum site_suspension to)
{
	const char *log = task_text("/tmp/%s.apply", site);

	change.site = site;
	change.from = from;
	change.to = to;
	for (int i = 0; i < TRIES; i++, sleep(PAUSE_S)) {
		unlink(log);
		if (subprocess_wait(subprocess_call(apply, log)) == 0)
			return;
	}
	fputs(task_read(log), stderr);
	fatalx("cannot change the key `suspended` of %s", site);
}

typedef bool is_late(const struct report *report, const char *site, time_t since);

static bool still_serves(const struct report *report, const char *site, time_t since)
{
	return report->received < since || !report_has(report, "suspended ", site);
}

static bool still_refuses(const struct report *report, const char *site, time_t since)
{
	(void)since;
	return report_has(report, "suspended ", site) ||
	       report_has(report, "https: suspended ", site) ||
	       report_has(report, "https: ", "reloading");
}

/* NULL: there is none. */
static const char *node_in_the_way(const char *site, time_t since, is_late *late)
{
	static struct view view;

	if (!view_load(&view, NULL, VIEW_MEMBERS))
		return "this node";
	const struct report *report = reports_load(&view);
	for (size_t i = 0; i < view.members; i++) {
		const struct member_view *member = &view.member[i].view;
		if (view_is_up(&view.member[i]) &&
		    (strcmp(member->role, "php") == 0 || strcmp(member->role, "web") == 0) &&
		    late(&report[i], site, since))
			return member->name;
	}
	return NULL;
}

void suspend_await(const char *site)
{
	const time_t since = time(NULL);
	const char *node = NULL;

	for (int waited = 0; (node = node_in_the_way(site, since, still_serves));
	     waited++, sleep(1))
		if (waited == AWAIT_S)
			fatalx("%s has not reported that it has stopped %s; does its profile have "
			       "the service `monitor`?",
			       node, site);
}

void suspend_await_end(const char *site)
{
	const char *node = NULL;

	for (int waited = 0; (node = node_in_the_way(site, 0, still_refuses)) && waited < RESUME_S;
	     waited++)
		sleep(1);
	if (node)
		log_warnx("%s does not serve %s yet: see `supervisor status` there", node, site);
}
