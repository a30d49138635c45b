#include "services/operation/backup/jobs.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/proof.h"
#include "services/operation/backup/prune.h"
#include "services/operation/backup/record.h"
#include "services/operation/backup/save.h"
#include "services/operation/backup/site_database.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/quarantine.h"

size_t job_count(const struct cluster *cluster)
{
	return backup_settings(cluster)->repository ? 2 * (cluster->share_count + 1) : 0;
}

struct job job_at(const struct cluster *cluster, size_t index)
{
	const bool saves = index <= cluster->share_count;
	const size_t site = index % (cluster->share_count + 1);
	struct job job = {.kind = saves ? JOB_SAVES_SITE : JOB_PROVES};

	if (site == 0)
		return saves ? (struct job){JOB_SAVES_SETTINGS, JOB_CLUSTER, JOB_CLUSTER}
			     : (struct job){JOB_CHECKS, JOB_CHECK, JOB_CHECK};
	const char *name = cluster->share[site - 1].name;
	snprintf(job.subject, sizeof(job.subject), "%s", name);
	snprintf(job.name, sizeof(job.name), "%s%s", name, saves ? "" : JOB_PROOF);
	return job;
}

const char *job_title(const struct job *job)
{
	return job->kind == JOB_SAVES_SETTINGS ? "(settings)"
	       : job->kind == JOB_CHECKS       ? "(check)"
					       : job->subject;
}

static bool has_data(const struct cluster_share *site)
{
	return site->suspended != SITE_EMPTY;
}

bool job_is_possible(const struct cluster *cluster, const struct job *job)
{
	const struct cluster_share *site = cluster_find_share(cluster, job->subject);

	return site ? has_data(site) && !changeover_is_unfinished(site->name) &&
			       !quarantine_has(site->name)
		    : cluster_any_site(cluster, has_data);
}

/* No old backup is removed unless the latest can be restored. */
static int prove_and_prune(const struct cluster *cluster, const char *site)
{
	const struct snapshots list = snapshot_list(cluster, site);
	const struct snapshot *latest = snapshot_choose(&list, REQUEST_LATEST, false);
	const size_t days =
		howmany(cluster->share_count, record_proofs_a_night(cluster->share_count));
	struct record saved;

	record_read(cluster, site, &saved);
	if (!latest || latest->incomplete)
		fatalx("found no complete backup");
	if (latest->time < saved.good - 1 && saved.good <= time(NULL))
		fatalx("the last good backup has disappeared from the repository");
	if (!proof_run(cluster, latest))
		return 1;
	if (latest->repository && !prune_repository(cluster, site, days))
		return JOB_WARNS;
	return prune_leftovers(cluster, &list, latest) ? 0 : JOB_WARNS;
}

int job_run(const struct cluster *cluster, const struct job *job, bool may_create)
{
	task_begin_job(job->subject);
	restic_require(cluster);
	task_make(BACKUP_FOLDER, 0700, 0);
	switch (job->kind) {
	case JOB_SAVES_SETTINGS:
		save_settings(cluster, may_create);
		return 0;
	case JOB_SAVES_SITE:
		return save_site(cluster, task_site(cluster, job->subject), may_create) ? 0
											: JOB_WARNS;
	case JOB_CHECKS:
		proof_clean();
		return !prune_repository(cluster, NULL, 1);
	case JOB_PROVES:
		return prove_and_prune(cluster, job->subject);
	}
	return 1;
}

void job_clean(const struct job *job)
{
	char dump[PATH_MAX];

	snprintf(dump, sizeof(dump), DUMP_PATH, job->subject);
	unlink(job->kind == JOB_SAVES_SETTINGS ? SAVE_SETTINGS "/secrets" : dump);
	snprintf(dump, sizeof(dump), DUMP_PATH EXTRA_DUMPS, job->subject);
	tree_remove(AT_FDCWD, dump);
}
