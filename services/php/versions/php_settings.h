/* The names of PHP's settings, so that one that is misspelt is told before a site misses it. */
#ifndef SUPERVISOR_SERVICES_VERSIONS_PHP_SETTINGS_H
#define SUPERVISOR_SERVICES_VERSIONS_PHP_SETTINGS_H

#include "services/php/versions/version.h"

/* Whether PHP has it, or may have it by an extension that is not known here. If not, *hint is what
 * may be meant, or NULL. */
bool php_setting_known(const char *name, const char **hint);
/* Whether this version has a setting that is known. */
bool php_setting_fits(const char *name, const struct php_version *version);

#endif
