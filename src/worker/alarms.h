/*
 * A worker's alarms, as a list: one for each cause and site, so that none can hide another.
 *
 *	for (…each site…)
 *		if (is_full(site))
 *			alarm_add("quota", site->name, "%s is full", site->name);
 *	alarms_raise(false);
 *
 * `kind` is a word of a-z and "-", of at most 15 letters, with a row in
 * docs/troubleshoot/alarms.md. A person is told once of each kind and site. So a cause that needs a
 * message of its own has a second word: "database/damaged".
 *
 * `site` is a site's short name, or NULL. `site show` and `site list --problems` go by it alone, so
 * the text may quote anybody. The text stands alone: it names the site, and says what to do. It
 * should not change while the cause lasts, because each change is logged.
 *
 * The service's ALARM= is a summary that has each kind: "quota: a is full; b is full; and 298 more".
 */
#ifndef SUPERVISOR_WORKER_ALARMS_H
#define SUPERVISOR_WORKER_ALARMS_H

#include <stdio.h>

void alarm_add(const char *kind, const char *site, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* The same for a text in several pieces: print it to the result, before the next of these calls. */
FILE *alarm_begin(const char *kind, const char *site);
/*
 * What was added since the last call replaces all alarms of this service, also by none. It sends
 * nothing if they are the same. `degraded`: as for worker_alarm(). Returns whether there are any.
 */
bool alarms_raise(bool degraded);
/* Of what was last raised; "" for none. */
const char *alarms_summary(void);

#endif
