/* supervisor timers [--json] [DIR]: from the files, not from a running supervisor. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/clusterfile/reader.h"
#include "src/config/config.h"
#include "src/config/timers.h"

#define DATA_PROFILE "data"

static void print(const struct timers *timers)
{
	struct timers_value value[TIMERS_VALUES_MAX];
	struct timers_rule rule[TIMERS_RULES_MAX];
	size_t values = timers_values(timers, value), rules = timers_rules(timers, rule);

	for (size_t i = 0; i < values; i++)
		printf("%-16s %7u ms  %s\n", value[i].name, value[i].ms, value[i].what);
	putchar('\n');
	for (size_t i = 0; i < rules; i++)
		printf("%s %s %s: %u %s %u ms%s\n    %s\n", rule[i].left,
		       rule[i].strict ? "<" : "<=", rule[i].right, rule[i].left_ms,
		       rule[i].strict ? "<" : "<=", rule[i].right_ms,
		       rule[i].holds ? "" : ": DOES NOT HOLD", rule[i].why);
}

static void print_json(const struct timers *timers)
{
	struct timers_value value[TIMERS_VALUES_MAX];
	struct timers_rule rule[TIMERS_RULES_MAX];
	size_t values = timers_values(timers, value), rules = timers_rules(timers, rule);
	bool first = true;

	json_open(&first, NULL, '{');
	json_open(&first, "timers_ms", '{');
	for (size_t i = 0; i < values; i++)
		json_number(&first, value[i].name, value[i].ms);
	json_close(&first, '}');
	json_open(&first, "inequalities", '[');
	for (size_t i = 0; i < rules; i++) {
		json_open(&first, NULL, '{');
		json_string(&first, "left", rule[i].left);
		json_number(&first, "left_ms", rule[i].left_ms);
		json_string(&first, "relation", rule[i].strict ? "<" : "<=");
		json_string(&first, "right", rule[i].right);
		json_number(&first, "right_ms", rule[i].right_ms);
		json_bool(&first, "holds", rule[i].holds);
		json_string(&first, "why", rule[i].why);
		json_close(&first, '}');
	}
	json_close(&first, ']');
	json_close(&first, '}');
}

static void print_findings(const struct config_report *report)
{
	config_report_log(report);
}

int cmd_timers(int argc, char **argv)
{
	static struct config_report report;
	struct client_options options;
	struct config_source source = {.reader = &cluster_reader};
	struct timers timers;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments)
		source.directory = options.argument[0];
	struct config *config = config_load(&source, &report);
	if (!config || !config->cluster) {
		print_findings(&report);
		if (config)
			log_warnx("there is no cluster.conf");
		config_free(config);
		return EXIT_NO;
	}
	source.profile = DATA_PROFILE;
	struct config *boot = config_load_boot(&source, &report);
	print_findings(&report);
	timers_derive(&timers, config->cluster,
		      boot && boot->watchdog.device ? boot->watchdog.timeout_ms : 0);
	if (options.json)
		print_json(&timers);
	else
		print(&timers);
	config_free(boot);
	config_free(config);
	return EXIT_FINE;
}
