/*
 * The alarm of a site that is at its limit `requests`. The web server cannot raise one: it touches
 * a file beside the site's access log instead (services/lighttpd/served.lua.in).
 */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_FULL_H
#define SUPERVISOR_SERVICES_PHP_CGI_FULL_H

#include <stdbool.h>

/* Raises or ends the alarm. `log`: the path of the site's log, whose last part is the site's name.
 * Returns whether there is one. */
bool full_look(const char *log);

#endif
