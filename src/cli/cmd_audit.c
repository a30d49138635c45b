/* supervisor audit [NAME] [--json] [--profile=NAME] [--node=NAME] [--config=DIR] [--accounts=DIR]:
 * what services may still do, from the files alone. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/clusterfile/reader.h"
#include "src/config/config.h"
#include "src/feature/feature.h"
#include "src/process/audit.h"
#include "src/process/seccomp.h"

struct judged {
	char name[SERVICE_NAME_BYTES];
	struct audit audit;
};

/* A profile that nobody named is the one of this node's role. */
static struct config *load(struct config_source *source)
{
	static struct config_report report;
	struct config *config = config_load(source, &report);

	if (config && !source->profile && !config->self) {
		log_warnx("of which profile? --profile=NAME");
		config_free(config);
		return NULL;
	}
	if (config && !source->profile) {
		char role[NAME_BYTES];
		snprintf(role, sizeof(role), "%s", config->self->role);
		config_free(config);
		source->profile = role;
		config = config_load(source, &report);
		source->profile = NULL;
	}
	for (size_t i = 0; i < report.count && i < CONFIG_FINDINGS_MAX; i++)
		log_warnx("%s", report.finding[i]);
	return config;
}

static int tighter_first(const void *a, const void *b)
{
	const struct judged *one = a, *other = b;
	int difference = (int)one->audit.exposure - (int)other->audit.exposure;

	return difference ? difference : strcmp(one->name, other->name);
}

/* Whether it is asked for, and runs anything. A pool's members are alike: the first one stands for
 * it. */
static bool is_meant(const struct config *config, const struct service_def *def, const char *name,
		     char shown[SERVICE_NAME_BYTES])
{
	const struct service_def *pool = def->pool >= 0 ? &config->service[def->pool] : NULL;

	if (def->kind != SERVICE_DAEMON && def->kind != SERVICE_ONESHOT)
		return false;
	snprintf(shown, SERVICE_NAME_BYTES, "%s", pool ? pool->name : def->name);
	if (pool && strcmp(strrchr(def->name, ':'), ":1") != 0 &&
	    (!name || strcmp(name, def->name) != 0))
		return false;
	return !name || strcmp(name, shown) == 0 || strcmp(name, def->name) == 0;
}

static void print(const struct judged *judged, bool alone)
{
	const struct audit *audit = &judged->audit;

	printf("%-28s %2u.%u %-9s", judged->name, audit->exposure / 10, audit->exposure % 10,
	       audit->band);
	for (size_t i = 0; !alone && i < audit->count && i < 2; i++)
		printf("%s%s", i ? "; " : " ", audit->open[i].text);
	putchar('\n');
	for (size_t i = 0; alone && i < audit->count; i++)
		printf("  %u.%02u  %-18s %s%s%s\n", audit->open[i].points / 100,
		       audit->open[i].points % 100, audit->open[i].key, audit->open[i].text,
		       audit->open[i].calls[0] ? ": " : "", audit->open[i].calls);
}

static void print_json(const struct judged *judged, bool *first)
{
	const struct audit *audit = &judged->audit;

	json_open(first, NULL, '{');
	json_string(first, "service", judged->name);
	json_number(first, "exposure_tenths", audit->exposure);
	json_string(first, "band", audit->band);
	json_open(first, "open", '[');
	for (size_t i = 0; i < audit->count; i++) {
		json_open(first, NULL, '{');
		json_string(first, "key", audit->open[i].key);
		json_string(first, "what", audit->open[i].text);
		json_number(first, "hundredths", audit->open[i].points);
		json_string(first, "calls", audit->open[i].calls);
		json_close(first, '}');
	}
	json_close(first, ']');
	json_close(first, '}');
}

static int judge(const struct config *config, const char *name, bool json)
{
	struct judged *judged = calloc(config->service_count + 1, sizeof(*judged));
	char error[160];
	size_t count = 0;
	bool first = true;

	if (!judged)
		fatal("audit");
	for (size_t i = 0; i < config->service_count; i++) {
		const struct service_def *def = &config->service[i];
		if (!is_meant(config, def, name, judged[count].name))
			continue;
		if (audit_service(def, &judged[count].audit, error, sizeof(error)) < 0)
			fatalx("%s: seccomp: %s", def->name, error);
		count++;
	}
	qsort(judged, count, sizeof(*judged), tighter_first);
	if (json)
		json_open(&first, NULL, '[');
	for (size_t i = 0; i < count; i++)
		if (json)
			print_json(&judged[i], &first);
		else
			print(&judged[i], name);
	if (json)
		json_close(&first, ']');
	free(judged);
	if (count > 0 || !name)
		return EXIT_FINE;
	log_warnx("no service called \"%s\" that runs anything", name);
	return EXIT_NO;
}

int cmd_audit(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	struct config_source source = {
		.directory = options.config,
		.profile = options.profile,
		.node = options.node,
		.accounts = options.accounts,
		.reader = &cluster_reader,
		.worker_known = worker_known,
		.filter_good = seccomp_good,
	};
	struct config *config = load(&source);
	if (!config)
		return EXIT_NO;
	int code = judge(config, options.arguments ? options.argument[0] : NULL, options.json);
	config_free(config);
	return code;
}
