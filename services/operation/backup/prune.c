#include "services/operation/backup/prune.h"

#include <limits.h>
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

static bool is_same_kind(const struct snapshot *a, const struct snapshot *b)
{
	return !a->repository == !b->repository && strcmp(a->tags, b->tags) == 0;
}

static bool is_last_of_its_kind(const struct snapshot *old, const struct snapshot *proved)
{
	for (const struct snapshot *later = old + 1; later <= proved; later++)
		if (is_same_kind(old, later))
			return false;
	return true;
}

static long period_of(size_t rule, time_t time)
{
	struct tm utc;

	gmtime_r(&time, &utc);
	return rule == KEEP_DAILY     ? time / DAY_S
	       : rule == KEEP_WEEKLY  ? time / DAY_S - (utc.tm_wday + 6) % 7 /* its Monday */
	       : rule == KEEP_MONTHLY ? 12L * utc.tm_year + utc.tm_mon
				      : utc.tm_year;
}

/* The rule keeps the last one of so many periods. A period without a backup does not count. */
static bool is_kept_by_rule(const struct snapshot *old, const struct snapshot *proved, size_t rule,
			    uint32_t periods)
{
	long later = LONG_MAX;

	for (const struct snapshot *one = proved; periods > 0; one--) {
		const long period = period_of(rule, one->time);
		const bool is_kept = !one->incomplete && !one->purged && period != later;
		if (one == old)
			return is_kept;
		if (is_kept) {
			later = period;
			periods--;
		}
	}
	return false;
}

static bool has_expired(const struct cluster *cluster, const struct snapshot *old,
			const struct snapshot *proved)
{
	static const time_t days_of[KEEP_KINDS] = {[KEEP_DAILY] = 1, 7, 31, 366};
	const uint32_t *keep = backup_settings(cluster)->keep;
	time_t days = MAX(RECENT_DAYS, howmany(keep[KEEP_HOURLY], 24));

	for (size_t i = KEEP_DAILY; i < KEEP_KINDS; i++) {
		if (is_kept_by_rule(old, proved, i, keep[i]))
			return false;
		days = MAX(days, days_of[i] * keep[i]);
	}
	return old->time < MIN(proved->time, time(NULL)) - days * DAY_S &&
	       (!proved->lacking || old->incomplete || !is_last_of_its_kind(old, proved));
}

bool prune_leftovers(const struct cluster *cluster, const struct snapshots *list,
		     const struct snapshot *proved)
{
	bool good = true;

	for (const struct snapshot *old = list->all; good && old < proved; old++)
		if (!old->purged && !is_same_kind(old, proved) && has_expired(cluster, old, proved))
			good = forget(cluster, &(struct restic){{"forget", old->id},
								.site = old->repository});
	return good;
}
