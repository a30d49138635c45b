#include "services/php/tasks/feature.h"

#include <string.h>

#include "services/node/outgoing/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/shell/feature.h"
#include "services/php/tasks/crontab.h"
#include "services/php/time-zone/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"

/* It is checked at the end: the key `shell` may follow. */
static bool set_cron(struct parser *parser, const struct place *place, const char *value)
{
	struct tasks_site *tasks = tasks_site(parser_site(parser));
	int *lines = arena_grow(parser->arena, tasks->cron_line, tasks->cron.count, sizeof(*lines));

	if (!lines)
		return place_wrong(place, "out of memory");
	tasks->cron_line = lines;
	lines[tasks->cron.count] = place->line;
	return cluster_add_word(parser, place, &tasks->cron, value);
}

static const struct key keys[] = {
	{"cron", "none", "scheduled task, as a crontab line: `*/5 * * * * php wp-cron.php`",
	 REPEATS, .set = set_cron},
	{0},
};

struct crontab crontab_of(const struct cluster_share *site)
{
	return (struct crontab){.shell = site_has_shell(site), .zone = site_time_zone(site)};
}

static bool may_run(const struct cluster_share *site, const char *program)
{
	for (size_t i = 0; i < php_site(site)->programs.count; i++) {
		const char *allowed = php_site(site)->programs.word[i];
		const size_t length = strlen(allowed);
		if (strncmp(program, allowed, length) == 0 &&
		    (program[length] == '\0' || program[length] == '/'))
			return true;
	}
	return false;
}

static void check_tasks_of(struct parser *parser, const struct cluster_share *site, int line)
{
	const struct place place = {parser->report, parser->file, line, "cron"};
	struct crontab table = crontab_of(site);
	struct cron cron;

	if (tasks_site(site)->cron.count > 0 && site->nearest)
		place_wrong(&place, "found it beside \"nfs = nearest\", expected one file server, "
				    "whose locks keep a task from running twice");
	for (size_t i = 0; i < tasks_site(site)->cron.count; i++) {
		const struct place own = {parser->report, parser->file,
					  tasks_site(site)->cron_line[i], "cron"};
		if (crontab_parse(parser->arena, &own, &table, tasks_site(site)->cron.word[i],
				  &cron) &&
		    !table.shell && !cron_runs_php(&cron) && !may_run(site, cron.command.word[0]))
			place_expected(&place, cron.command.word[0],
				       "php, or a program that the key programs allows");
	}
}

static void resolve(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++)
		check_tasks_of(parser, &parser->cluster->share[i],
			       parser->entry_line[SECTION_SHARE][i]);
}

static bool read_command_seccomp(struct expansion *e)
{
	if (site_has_shell(e->site))
		return variable_add(e, "@shell");
	return variable_add(e,
			    site_has_own_user(e->cluster, e->site) ? "@php-fpm-exec" : "@php-exec");
}

static bool runs_tasks(const struct cluster_share *site)
{
	return tasks_site(site)->cron.count > 0 && !site_is_arriving(site);
}

static bool read_sites_with_tasks(struct expansion *e)
{
	return variable_add_sites(e, runs_tasks);
}

static const struct variable variables[] = {
	{"shares.cron", OF_CLUSTER, FORM_LIST, .read = read_sites_with_tasks},
	{"share.cron", OF_SITE, FORM_WORDS, .at = offsetof(struct tasks_site, cron)},
	{"share.command-seccomp", OF_SITE, FORM_VALUE, .read = read_command_seccomp},
	{0},
};

static const struct verb verbs[] = {
	{"run", cmd_run, "SITE php|sh [ARGUMENT...]", "run a command in a site's sandbox",
	 .role = VERB_ADMIN, .node = "php", .service = "turn-away"},
	{"tasks", cmd_tasks, "SITE", "show the last result of each task", .role = VERB_READ,
	 .node = "data", .service = "share-dirs"},
	{0},
};

static const struct worker workers[] = {
	{"cron", cron_worker},
	{"task-results", task_results_worker},
	{"command", command_worker},
	{0},
};

const struct feature tasks_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct tasks_site)},
	.resolve = resolve,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
