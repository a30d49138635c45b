/*
 * A site's databases, in a task (task.h) on the node of the server. A `path` is the dump of the main
 * one. Those of the extra ones are in the directory PATH.extra, by their names in the cluster file.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_SITE_DATABASE_H
#define SUPERVISOR_SERVICES_BACKUP_SITE_DATABASE_H

#include "src/site/site.h"

#define EXTRA_DUMPS ".extra"

/* The names of the extra dumps. The list ends with NULL. */
char **site_database_extra_dumps(const char *path);
/* The first of them that is none of the site's databases, or NULL. */
const char *site_database_lacking(const char *site, const char *path);

const char *site_database_name(const char *site);
const char *site_database_password(const char *site);
/* A dump that empties the database first. False after a message; then there is no file. */
bool site_database_save(const char *site, const char *path);
/* For the way back from a restore: without damaged tables. */
bool site_database_save_readable(const char *site, const char *path);
/* Whether such a dump passes in a scratch database (scratch.h). False after a message. */
bool site_database_prove(const char *site, const char *path);
/* The same, even if the disk gets low. A column that differs is only named. */
bool site_database_prove_forced(const char *site, const char *path);
/* Locks a suspended site out of its database until it is released (seize.h). */
void site_database_seize(const char *site, bool force);
void site_database_release(const char *site);
/* Seizes it too. False after a message: a trigger, view, routine or event was left out. */
bool site_database_replace(const char *site, const char *path);
void site_database_disable_events(const char *site);
/* With its user, and the copies of `database load`. */
void site_database_drop(const char *site);

#endif
