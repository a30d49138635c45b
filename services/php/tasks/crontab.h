/*
 * A scheduled task as crontab(5) has it: when, and a command. "0 3 * * 1-5 php bin/indexer.php", or
 * "@daily php …". Without a shell, the command is split into words like every value.
 */
#ifndef SUPERVISOR_SERVICES_TASKS_CRONTAB_H
#define SUPERVISOR_SERVICES_TASKS_CRONTAB_H

#include <stdint.h>
#include <time.h>

#include "src/syntax/lines.h"

#define CRON_CATCH_UP_S 3600
#define CRON_PHP	"php" /* the word that stands for the site's PHP, in whatever directory */

struct cron {
	uint64_t minutes; /* bit N: at minute N; so do the others, Sunday is 0 */
	uint32_t hours, days, months, weekdays;
	bool either;	      /* days and weekdays are both restricted: one of them is enough */
	struct words command; /* for a shell: one word; none in a line that sets a variable */
	const char *zone;     /* the name of its time zone; NULL: UTC */
};

/* What a site's keys and earlier lines have said. */
struct crontab {
	bool shell;
	struct words variables; /* NAME=VALUE */
	const char *zone;
};

struct cluster_share;

/* Before the site's first line. */
struct crontab crontab_of(const struct cluster_share *site);
/* False when something was reported. Words live in the arena. */
bool cron_parse(struct arena *arena, const struct place *place, const char *text, struct cron *out);
/* The same for the next line of a site. A line that sets a variable is never due. */
bool crontab_parse(struct arena *arena, const struct place *place, struct crontab *table,
		   const char *text, struct cron *out);
bool cron_is_due(const struct cron *cron, const struct tm *at);
/* False if this machine lacks its time zone. It is then due by UTC. */
bool cron_has_zone(const struct cron *cron);
/* In any minute after the first, up to the second. Changes the variable TZ meanwhile. */
bool cron_was_due(const struct cron *cron, time_t after, time_t until);
/* Whether its first word names PHP, with any path and version: "/usr/bin/phpX.Y". */
bool cron_runs_php(const struct cron *cron);

#endif
