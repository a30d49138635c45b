#include "src/cli/line_filter.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "src/cli/verbs.h"

#define LINES_DEFAULT 50

bool line_filter_init(struct line_filter *filter, const char *verb,
		      const struct client_options *options)
{
	struct moment since = {0};
	char *rest = NULL;

	*filter = (struct line_filter){.greps = options->grep,
				       .lines = options->since ? LONG_MAX : LINES_DEFAULT};
	if (options->lines)
		filter->lines = strtol(options->lines, &rest, 10);
	if (rest && (*rest || filter->lines < 0))
		return !usage_error(verb, "found %s, expected a number of lines", options->lines);
	if (options->since && !moment_parse(options->since, time(NULL), &since))
		return !usage_error(verb, "found \"%s\", expected " MOMENT_FORMS, options->since);
	if (options->grep &&
	    regcomp(&filter->pattern, options->grep, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0)
		return !usage_error(verb, "found \"%s\", expected an extended regular expression",
				    options->grep);
	if (since.first > 0)
		moment_text(since.first, filter->since);
	return true;
}

bool line_filter_passes(const struct line_filter *filter, const char *line)
{
	const char *space = strchr(line, ' ');

	return strncmp(line, filter->since, strcspn(filter->since, "Z")) >= 0 &&
	       (!filter->greps ||
		regexec(&filter->pattern, space ? space + 1 : line, 0, NULL, 0) == 0);
}
