/* supervisor check [--profile=NAME] [--node=NAME] [--accounts=DIR] [--json] [DIR]: is a
 * configuration right? */
#include "src/cli/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/clusterfile/reader.h"
#include "src/compile/check.h"
#include "src/feature/feature.h"
#include "src/process/seccomp.h"

/* "FILE:LINE: TEXT"; some are about no line, or no file. */
static void json_finding(bool *first, const char *finding)
{
	char place[CONFIG_FINDING_BYTES];
	const char *text = strstr(finding, ": ");
	int line = 0, used = 0;

	snprintf(place, sizeof(place), "%.*s", text ? (int)(text - finding) : 0, finding);
	char *colon = strrchr(place, ':');
	if (colon && sscanf(colon, ":%d%n", &line, &used) == 1 && !colon[used])
		*colon = '\0';
	else
		line = 0;
	json_open(first, NULL, '{');
	json_string(first, "file", place);
	json_number(first, "line", line);
	json_string(first, "text", text ? text + 2 : finding);
	json_close(first, '}');
}

static void say(const struct config_report *report, const struct check_summary *summary, bool json)
{
	bool first = true;

	if (json)
		json_open(&first, NULL, '[');
	for (size_t i = 0; i < report->count && i < CONFIG_FINDINGS_MAX; i++) {
		if (json)
			json_finding(&first, report->finding[i]);
		else
			fprintf(stderr, "%s\n", report->finding[i]);
	}
	if (json)
		json_close(&first, ']');
	if (report->count > CONFIG_FINDINGS_MAX)
		fprintf(stderr, "and %zu more\n", report->count - CONFIG_FINDINGS_MAX);
	if (report->count > 0)
		fprintf(stderr, "wrong: %zu finding%s\n", report->count,
			report->count == 1 ? "" : "s");
	else if (!json)
		printf("ok: %zu services in %zu profiles, %zu nodes, %zu shares%s\n",
		       summary->services, summary->profiles, summary->nodes, summary->shares,
		       summary->skipped ? " (profiles of a cluster not checked: no cluster.conf)"
					: "");
}

int cmd_check(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	const struct config_source source = {
		.directory = options.arguments ? options.argument[0] : NULL,
		.profile = options.profile,
		.node = options.node,
		.accounts = options.accounts,
		.with_site_files = true,
		.reader = &cluster_reader,
		.worker_known = worker_known,
		.filter_good = seccomp_good,
	};

	struct stat status;
	if (source.directory && stat(source.directory, &status) < 0)
		fatal("check: %s", source.directory);
	if (source.directory && !S_ISDIR(status.st_mode))
		fatalx("check: %s: not a directory", source.directory);

	struct config_report *report = calloc(1, sizeof(*report)),
			     *warnings = calloc(1, sizeof(*warnings));
	if (!report || !warnings)
		fatal("check");
	struct check_summary summary;
	config_check(&source, report, warnings, &summary);
	say(report, &summary, options.json);
	for (size_t i = 0; i < warnings->count && i < CONFIG_FINDINGS_MAX; i++)
		fprintf(stderr, "warning: %s\n", warnings->finding[i]);
	int code = report->count > 0;
	free(report);
	free(warnings);
	return code;
}
