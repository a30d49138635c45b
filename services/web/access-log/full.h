/*
 * The alarm of a site that is at its limit `requests`. The web server cannot raise one: it touches
 * a file beside the site's access log instead (services/web/lighttpd/served.lua.in). nginx notes its
 * refusals in the log itself.
 */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_FULL_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_FULL_H

#include <time.h>

/* `log`: the path of the site's log, whose last part is `site`. */
void full_add_alarm(const char *log, const char *site, time_t last_refusal);

#endif
