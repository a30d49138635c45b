/* supervisor tasks SITE, on a data node. No site wakes. */
#include <stdio.h>

#include "services/php/tasks/crontab.h"
#include "services/php/tasks/feature.h"
#include "services/php/tasks/results.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/clusterfile/current.h"
#include "src/site/quarantine.h"
#include "src/syntax/moment.h"

#define ROW "%-20s  %-34s  %s\n"

static void print_task(const char *task, const struct task_result *result, bool json, bool *first)
{
	char start[MOMENT_BYTES] = "", how[RESULT_TEXT_BYTES], text[2 * RESULT_TEXT_BYTES];

	if (result->start)
		moment_text(result->start, start);
	if (result->running || !result->start)
		snprintf(text, sizeof(text), result->running ? "runs" : "no run is recorded");
	else
		snprintf(text, sizeof(text), "ended %s", result_describe(result->code, how));
	if (!json) {
		printf(ROW, *start ? start : "-", text, task);
		return;
	}
	json_open(first, NULL, '{');
	json_string(first, "task", task);
	json_string(first, "start", start);
	json_bool(first, "running", result->running);
	json_string(first, "result", text);
	json_number(first, "failures", result->failures);
	json_close(first, '}');
}

static void print_tasks(struct arena *arena, const struct cluster_share *site, bool json)
{
	static struct config_report ignored;
	const struct place place = {&ignored, "", 0, ""};
	const struct words *lines = &tasks_site(site)->cron;
	const char *file = lines->count && !quarantine_has(site->name)
				   ? results_read("/data", site->name)
				   : "";
	struct crontab table = crontab_of(site);
	struct cron cron;
	bool first = true;

	if (json)
		json_open(&first, NULL, '[');
	else
		printf(ROW, "LAST START", "RESULT", "TASK");
	for (size_t i = 0; i < lines->count; i++) {
		const struct task_result result = result_find(file, lines->word[i]);
		if (crontab_parse(arena, &place, &table, lines->word[i], &cron) &&
		    cron.command.count > 0)
			print_task(lines->word[i], &result, json, &first);
	}
	if (json)
		json_close(&first, ']');
}

int cmd_tasks(int argc, char **argv)
{
	static struct arena arena;
	struct client_options options;

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	const struct cluster *cluster = current_cluster(&arena, options.run_dir);
	const struct cluster_share *site =
		cluster ? cluster_find_share(cluster, options.argument[0]) : NULL;
	if (cluster && !site)
		log_warnx("found \"%s\", expected a site of the cluster file", options.argument[0]);
	if (site)
		print_tasks(&arena, site, options.json);
	return site ? EXIT_FINE : EXIT_NO;
}
