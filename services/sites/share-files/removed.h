/*
 * A section's name is also the name of the site's directory and database. Renaming it removes one
 * site and adds another, which `apply` says before it asks.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_REMOVED_H
#define SUPERVISOR_SERVICES_SHARE_FILES_REMOVED_H

#include "src/syntax/difference.h"

/* Logs a warning for each site of the `old` cluster file that the `new` one lacks. */
void removed_sites_warn(struct difference_text old, struct difference_text new);

#endif
