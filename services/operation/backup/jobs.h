/* The scheduled jobs. Each is a task (task.h), and its messages become the note of its record. */
#ifndef SUPERVISOR_SERVICES_BACKUP_JOBS_H
#define SUPERVISOR_SERVICES_BACKUP_JOBS_H

#include <string.h>
#include <time.h>

#include "src/site/site.h"

#define JOB_CLUSTER  "_cluster" /* settings and keys */
#define JOB_CHECK    "_check"	/* prunes and checks the main repository */
#define JOB_PROOF    "~proof"	/* after a site's name: proves, checks and prunes its backups */
#define JOB_INTERVAL "~every"	/* likewise: saves it between the nights (interval.h) */

/* The exit code of a job that has succeeded, but needs a person; and how its note then begins. */
#define JOB_WARNS   3
#define JOB_WARNING "warning: "

static inline bool job_is_warning(const char *note)
{
	return strncmp(note, JOB_WARNING, strlen(JOB_WARNING)) == 0;
}

enum job_kind { JOB_SAVES_SETTINGS, JOB_SAVES_SITE, JOB_SAVES_AGAIN, JOB_CHECKS, JOB_PROVES };

struct job {
	enum job_kind kind;
	char subject[NAME_BYTES];		   /* what it locks: a site, or else its name */
	char name[NAME_BYTES + sizeof(JOB_PROOF)]; /* of its record */
	time_t every_s; /* its site's `backup-every`; 0: none, or it is suspended */
};

/* The nightly jobs are numbered in the order of their kinds, and of the sites. */
size_t job_count(const struct cluster *cluster);
struct job job_at(const struct cluster *cluster, size_t index);
/* The one of kind JOB_SAVES_AGAIN. */
struct job job_of_interval(const struct cluster_share *site);
/* Of its subject, for messages. */
const char *job_title(const struct job *job);
/* False for data that is about to be replaced, which must not become the latest backup. */
bool job_is_possible(const struct cluster *cluster, const struct job *job);
/* Returns the exit code. `may_create`: a missing repository is no error. */
int job_run(const struct cluster *cluster, const struct job *job, bool may_create);
/* Removes what a killed job has left, unless that takes long. */
void job_clean(const struct job *job);

#endif
