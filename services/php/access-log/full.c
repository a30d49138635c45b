#include "services/php/access-log/full.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <stdbool.h>

#define ALARM_MINUTES 10

const char *full_alarm(const char *log, const char *site, time_t last_refusal)
{
	static char text[PATH_MAX];
	struct stat st;

	snprintf(text, sizeof(text), "%.*s.%s.full", (int)(site - log), log, site);
	if (stat(text, &st) == 0 && st.st_mtime > last_refusal)
		last_refusal = st.st_mtime;
	const bool full = llabs(time(NULL) - last_refusal) < ALARM_MINUTES * 60L;
	snprintf(text, sizeof(text),
		 "requests: %s had too many requests under way in the last %d minutes, and its "
		 "clients got 503; find out why its pages wait, or raise its key requests",
		 site, ALARM_MINUTES);
	return full ? text : NULL;
}
