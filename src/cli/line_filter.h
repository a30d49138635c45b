/* The options --since, --grep and --lines, for lines that begin with a time. */
#ifndef SUPERVISOR_CLI_LINE_FILTER_H
#define SUPERVISOR_CLI_LINE_FILTER_H

#include <regex.h>

#include "src/cli/options.h"
#include "src/syntax/moment.h"

struct line_filter {
	char since[MOMENT_BYTES]; /* "": any time */
	bool greps;
	regex_t pattern;
	long lines; /* the last so many of those that pass */
};

/* False after a usage error. */
bool line_filter_init(struct line_filter *filter, const char *verb,
		      const struct client_options *options);
bool line_filter_passes(const struct line_filter *filter, const char *line);

#endif
