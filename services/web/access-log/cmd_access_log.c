/* supervisor access-log SITE, on a data node: prints the operator's copy (archive.h). */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/web/access-log/archive.h"
#include "services/web/access-log/feature.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/line_filter.h"
#include "src/cli/verbs.h"
#include "src/site/site.h"

static void print_line(const char *time, char *text, bool json)
{
	bool first = true;

	/* The web servers escape these. A compromised web node would not. */
	for (char *at = text; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
	if (!json) {
		puts(text);
		return;
	}
	json_open(&first, NULL, '{');
	json_string(&first, "time", time);
	json_string(&first, "text", text);
	json_close(&first, '}');
}

static void print_file(FILE *from, const struct line_filter *filter, bool json)
{
	char *line = NULL;
	size_t size = 0;

	while (getline(&line, &size, from) > 0) {
		line[strcspn(line, "\n")] = '\0';
		char *text = strchr(line, ' ');
		if (!text && strchr(line, ARCHIVE_CUT))
			log_warnx(
				"the rest of the day after %.20s is missing: the site had too many "
				"requests",
				line);
		if (text && line_filter_passes(filter, line)) {
			*text++ = '\0';
			print_line(line, text, json);
		}
	}
	if (ferror(from))
		fatal("read the access log");
	free(line);
}

int cmd_access_log(int argc, char **argv)
{
	struct client_options options;
	struct line_filter filter;
	char site[NAME_BYTES], day[ARCHIVE_DAY_BYTES], path[PATH_MAX];
	const time_t now = time(NULL);
	bool found = false;

	if (client_options(argc, argv, 1, 1, &options) < 0 ||
	    !line_filter_init(&filter, argv[0], &options))
		return EXIT_USAGE;
	if (!site_name(options.argument[0], site))
		return usage_error(argv[0], "found \"%s\", expected the name of a site",
				   options.argument[0]);
	for (int age = ARCHIVE_DAYS; age >= 0; age--) {
		snprintf(path, sizeof(path), "/data/" ARCHIVE "/%s/%s",
			 archive_day(now - age * DAY_S, day), site);
		FILE *from = fopen(path, "re");
		if (!from && errno != ENOENT)
			fatal("open %s", path);
		if (!from)
			continue;
		found = true;
		answer_is_whole();
		if (strncmp(day, filter.since, strlen(day)) >= 0)
			print_file(from, &filter, options.json);
		fclose(from);
	}
	if (!found)
		log_warnx("found no access log of %s on this node; data nodes keep it for %d days",
			  site, ARCHIVE_DAYS);
	return found ? EXIT_FINE : EXIT_NO;
}
