#include "services/php-cgi/full.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "src/worker/worker.h"

#define ALARM_MINUTES 10

bool full_look(const char *log)
{
	static bool raised;
	const char *slash = strrchr(log, '/'), *site = slash ? slash + 1 : log;
	char text[PATH_MAX];
	struct stat st;

	snprintf(text, sizeof(text), "%.*s.%s.full", (int)(site - log), log, site);
	const bool full =
		stat(text, &st) == 0 && llabs(time(NULL) - st.st_mtime) < ALARM_MINUTES * 60;
	snprintf(text, sizeof(text),
		 "requests: %s had too many requests under way in the last %d minutes, and its "
		 "clients got 503; find out why its pages wait, or raise its key requests",
		 site, ALARM_MINUTES);
	if (full != raised)
		worker_alarm(full ? text : "", false);
	raised = full;
	return full;
}
