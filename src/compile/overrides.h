/*
 * An override is an operator's file in the place of a built-in service file or template. It may
 * predate a guard of the built-in file, so it names that file's hash anywhere in its text. Without
 * this release's hash it is stale. It may name several, to fit two releases during an upgrade.
 *
 * The compiler accepts a stale override, because stored settings must load. `check`, `apply` and
 * the service `settings` ask here.
 */
#ifndef SUPERVISOR_COMPILE_OVERRIDES_H
#define SUPERVISOR_COMPILE_OVERRIDES_H

#include "src/syntax/report.h"

/* Reports the file as `shown` if it is stale. `name` is its path in a directory of settings. */
void override_check(struct config_report *report, const char *shown, const char *name,
		    const char *text, size_t size);
/* Reports each stale file of a directory of settings. The compiler reports unreadable ones. */
void overrides_check(struct config_report *report, const char *directory);

#endif
