/* supervisor run SITE -- php ARGUMENT…: takes the same way as the site owner's SSH session. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/php/tasks/feature.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/cli/options.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/current.h"
#include "src/site/wake.h"
#include "src/worker/handover.h"

/* So that command_split() and a shell give the same word. */
static void put_quoted(FILE *to, const char *word)
{
	fputs(" \"", to);
	for (; *word; word++)
		fprintf(to, "%s%c", strchr("\"\\$`", *word) ? "\\" : "", *word);
	fputc('"', to);
}

static bool is_suspended(const char *run_dir, const char *name)
{
	static struct arena arena;
	const struct cluster *cluster = current_cluster(&arena, run_dir);
	const struct cluster_share *site = cluster ? cluster_find_share(cluster, name) : NULL;

	return site && site->suspended;
}

int cmd_run(int argc, char **argv)
{
	static struct buffer line;
	struct client_options options;
	char path[PATH_MAX];

	if (client_options(argc, argv, 2, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	const char *site = options.argument[0];
	if (strchr(site, '/') ||
	    (strcmp(options.argument[1], "php") != 0 && strcmp(options.argument[1], "sh") != 0))
		return usage_error(argv[0], "found \"%s %s\", expected a site and php or sh", site,
				   options.argument[1]);
	if (options.json)
		return usage_error(argv[0], "found --json, but the output is the script's own");
	snprintf(path, sizeof(path), HANDOVER_COMMAND_SOCKETS "%s", site);
	const int fd = wake_and_connect(site, path);
	if (fd < 0) {
		log_warn("expected a php node that serves the site %s: %s", site, path);
		if (is_suspended(options.run_dir, site))
			log_warnx("%s is suspended, and none of its code may run; see `supervisor "
				  "help files`",
				  site);
		return EXIT_NO;
	}
	fputs(options.argument[1], buffer_begin(&line));
	for (int i = 2; i < options.arguments; i++)
		put_quoted(line.stream, options.argument[i]);
	buffer_end(&line);
	const int output = dup(STDOUT_FILENO); /* handover_run() closes it */
	const int code = handover_run(fd, "operator", "", line.text);
	dup2(output, STDOUT_FILENO);
	return code;
}
