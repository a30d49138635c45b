#include "services/operation/backup/prune.h"

#include <string.h>
#include <sys/param.h>

#include "services/operation/backup/jobs.h"
#include "services/operation/backup/record.h"
#include "services/operation/backup/repository.h"
#include "src/base/log.h"

#define DAY_S	    86400
#define RECENT_DAYS 2 /* else a backup of a hacked site would displace that morning's good one */

static bool forget(const struct cluster *cluster, struct restic *restic)
{
	/* It exits with 0 if it cannot remove a snapshot. */
	if (backup_settings(cluster)->keep_all ||
	    (repository_write(cluster, restic) == 0 && !strstr(restic->said, "unable to remove")))
		return true;
	log_warnx("cannot prune; an append-only repository needs `backup-keep = all`: %s",
		  restic->said);
	return false;
}

bool prune_repository(const struct cluster *cluster, const char *site, size_t days)
{
	const size_t parts = MAX(RECORD_ROUND_DAYS / days, 1);
	const size_t part = (size_t)time(NULL) / DAY_S / days % parts + 1;
	struct restic check = {{"check", "--no-lock", "--with-cache",
				task_text("--read-data-subset=%zu/%zu", part, parts)},
			       .cache = JOB_CHECK,
			       .site = site,
			       .limited = site != NULL};
	struct restic prune = {{"forget", "--prune", "--group-by=tags",
				task_text("--keep-within=%dd", RECENT_DAYS),
				task_text("--host=%s", cluster->name)},
			       .site = site,
			       .limited = site != NULL};

	/* An old cache would hide damage. A killed check would leave its own temporary one behind. */
	task_remove(restic_cache(check.cache));
	const int code = restic_try(cluster, &check);
	task_remove(restic_cache(check.cache));
	if (code != 0) {
		log_warnx("restic check: %s", check.said);
		return false;
	}
	/* --keep-hourly=72 would keep 72 nights of a site without `backup-every`. */
	restic_add(&prune, task_text("--keep-within-hourly=%uh",
				     backup_settings(cluster)->keep[KEEP_HOURLY]));
	for (size_t i = KEEP_DAILY; i < KEEP_KINDS; i++)
		restic_add(&prune, task_text("--keep-%s=%u", backup_keep_words[i],
					     backup_settings(cluster)->keep[i]));
	return forget(cluster, &prune);
}

bool prune_leftovers(const struct cluster *cluster, const struct snapshots *list,
		     const struct snapshot *proved)
{
	static const time_t days_of[KEEP_KINDS] = {[KEEP_DAILY] = 1, 7, 31, 366};
	time_t days = MAX(RECENT_DAYS, howmany(backup_settings(cluster)->keep[KEEP_HOURLY], 24));
	bool good = true;

	if (proved->lacking)
		return true;
	for (size_t i = 0; i < KEEP_KINDS; i++)
		days = MAX(days, days_of[i] * backup_settings(cluster)->keep[i]);
	for (const struct snapshot *old = list->all; good && old < proved; old++)
		if (!old->purged && old->time < MIN(proved->time, time(NULL)) - days * DAY_S &&
		    (old->incomplete || old->lacking || (proved->repository && !old->repository)))
			good = forget(cluster, &(struct restic){{"forget", old->id},
								.site = old->repository});
	return good;
}
