/* The jobs (jobs.h) that take a snapshot (snapshot.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_SAVE_H
#define SUPERVISOR_SERVICES_BACKUP_SAVE_H

#include "src/site/site.h"

#define SAVE_SETTINGS "/tmp/settings"

/* False after a message: it has had to leave files out. */
bool save_site(const struct cluster *cluster, const struct cluster_share *site, bool may_create);
void save_settings(const struct cluster *cluster, bool may_create);

#endif
