/* The nightly jobs: one for each site, by its name, and these two. */
#ifndef SUPERVISOR_SERVICES_BACKUP_JOBS_H
#define SUPERVISOR_SERVICES_BACKUP_JOBS_H

#include "src/site/site.h"

#define JOB_CLUSTER "_cluster" /* settings and keys */
#define JOB_CHECK   "_check"   /* prunes and checks the repository */

/* A task (task.h). `may_create`: a missing repository is no error. */
void job_run(const struct cluster *cluster, const char *job, bool may_create);
/* Removes what a killed job has left. */
void job_clean(const char *job);

#endif
