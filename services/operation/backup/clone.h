/* What a clone needs besides a restore, in a task (task.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_CLONE_H
#define SUPERVISOR_SERVICES_BACKUP_CLONE_H

#include "src/site/site.h"

/* Copies the live files of a site into a parked directory (confine.h). */
void clone_copy_files(const char *source, const char *directory);
/*
 * Changes what would lead the copied files to the live site: the database's name and password,
 * /srv/SOURCE, and the host name of WordPress. `database`: the clone has one.
 */
void clone_adapt(const char *source, const struct cluster_share *clone, bool database,
		 const char *directory);

#endif
