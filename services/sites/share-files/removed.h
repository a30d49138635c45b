/*
 * A section's name is also the name of the site's directory and database. Renaming it removes one
 * site and adds another, which `apply` says before it asks.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_REMOVED_H
#define SUPERVISOR_SERVICES_SHARE_FILES_REMOVED_H

struct cluster;

/* Logs a warning for each site that the change removes. */
void removed_sites_warn(const struct cluster *before, const struct cluster *after);

#endif
