/* A site's database, in a task (task.h) on the node of the server. Paths to load are relative. */
#ifndef SUPERVISOR_SERVICES_BACKUP_SITE_DATABASE_H
#define SUPERVISOR_SERVICES_BACKUP_SITE_DATABASE_H

#include "src/site/site.h"

const char *site_database_name(const char *site);
const char *site_database_password(const char *site);
/* A dump that empties the database first. False after a message; then there is no file. */
bool site_database_save(const char *site, const char *path);
/* Whether loading it can be tried. */
void site_database_check(const char *site, const char *path);
void site_database_load(const char *site, const char *path);
void site_database_disable_events(const char *site);
/* With its user. */
void site_database_drop(const char *site);

#endif
