/* What a clone needs besides a restore, in a task (task.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_CLONE_H
#define SUPERVISOR_SERVICES_BACKUP_CLONE_H

/* Copies the live files of a site into a parked directory (confine.h). */
void clone_copy_files(const char *source, const char *directory);
/*
 * A copied settings file would lead the clone to the live site's database. So in each file that has
 * the source's database password, this replaces the password, the database's name and /srv/SOURCE.
 */
void clone_replace_credentials(const char *source, const char *site, const char *directory);

#endif
