#include "services/web/access-log/full.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "src/worker/alarms.h"

#define ALARM_MINUTES 10

void full_add_alarm(const char *log, const char *site, time_t last_refusal)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%.*s.%s.full", (int)(site - log), log, site);
	if (stat(path, &st) == 0 && st.st_mtime > last_refusal)
		last_refusal = st.st_mtime;
	if (llabs(time(NULL) - last_refusal) < ALARM_MINUTES * 60L)
		alarm_add("requests", site,
			  "%s had too many requests under way in the last %d minutes, and its "
			  "clients got 503; find out why its pages wait, or raise its key requests",
			  site, ALARM_MINUTES);
}
