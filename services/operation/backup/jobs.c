#include "services/operation/backup/jobs.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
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

static struct job job_of(const struct cluster_share *site, enum job_kind kind, const char *suffix)
{
	struct job job = {.kind = kind,
			  .every_s = site->suspended ? 0 : backup_site(site)->every_ms / 1000};

	snprintf(job.subject, sizeof(job.subject), "%s", site->name);
	snprintf(job.name, sizeof(job.name), "%s%s", site->name, suffix);
	return job;
}

struct job job_at(const struct cluster *cluster, size_t index)
{
	const bool saves = index <= cluster->share_count;
	const size_t site = index % (cluster->share_count + 1);

	if (site == 0)
		return saves ? (struct job){JOB_SAVES_SETTINGS, JOB_CLUSTER, JOB_CLUSTER, 0}
			     : (struct job){JOB_CHECKS, JOB_CHECK, JOB_CHECK, 0};
	return job_of(&cluster->share[site - 1], saves ? JOB_SAVES_SITE : JOB_PROVES,
		      saves ? "" : JOB_PROOF);
}

struct job job_of_interval(const struct cluster_share *site)
{
	return job_of(site, JOB_SAVES_AGAIN, JOB_INTERVAL);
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
static int prove_and_prune(const struct cluster *cluster, const struct job *job)
{
	const char *site = job->subject;
	const struct snapshots list = snapshot_list(cluster, site);
	const struct snapshot *latest = snapshot_choose(&list, REQUEST_LATEST, false);
	const size_t days = record_proof_days(cluster->share_count, job->every_s);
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
	case JOB_SAVES_AGAIN:
		return save_site(cluster, task_site(cluster, job->subject), may_create) ? 0
											: JOB_WARNS;
	case JOB_CHECKS:
		proof_clean();
		return !prune_repository(cluster, NULL, 1);
	case JOB_PROVES:
		return prove_and_prune(cluster, job);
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
