#include "services/operation/backup/interval.h"

#include <sys/param.h>

#include "src/worker/alarms.h"

#define SHARE	 4  /* one site's tries take at most a quarter of the time */
#define PATIENCE 12 /* a site waits a twelfth of its interval for another one */
#define MISSED	 2  /* intervals from the start of a backup to the alarm */

time_t interval_last_good(const struct record *record, const struct record *nightly)
{
	/* A purge by an older release leaves the record behind. */
	return nightly->good ? MAX(record->good, nightly->good) : 0;
}

const char *interval_note(const struct record *record, const struct record *nightly)
{
	return record->known && record->begun > nightly->good ? record->reason : "";
}

static time_t last_try_s(const struct record *r)
{
	return r->failures ? r->failed - r->begun : r->took_s;
}

/* A time in the future is from a wrong clock, and must not stop the backups until then. */
static time_t if_past(time_t time, time_t now)
{
	return time <= now ? time : 0;
}

static time_t due_time(const struct queue_entry *e, const struct record *nightly, time_t now)
{
	const struct record *r = &e->record;
	const time_t every_s = e->job.every_s;
	const time_t planned = MAX(if_past(r->good, now), if_past(nightly->good, now)) + every_s,
		     rested = if_past(r->begun, now) + SHARE * MIN(last_try_s(r), every_s),
		     retry = if_past(r->failed, now) + MIN(record_pause_s(r), every_s);

	return MAX(MAX(planned, rested), r->failures ? retry : 0);
}

struct queue_entry *interval_next(const struct queue *q, time_t now)
{
	struct queue_entry *best = NULL;
	time_t earliest = now + 1;

	for (size_t i = 0; i < q->sites; i++) {
		struct queue_entry *e = &q->interval[i];
		const struct record *nightly = &q->entry[i + 1].record;
		/* The first backup uploads everything, and needs the night's longer limits. */
		if (!e->job.every_s || e->blocked || !nightly->good ||
		    due_time(e, nightly, now) >= earliest)
			continue;
		earliest = due_time(e, nightly, now);
		best = e;
	}
	return best;
}

/* Only a much shorter one passes, so slow sites cannot fill both lanes. */
bool interval_may_pass(const struct queue_entry *e, time_t run_s)
{
	return run_s >= MAX(e->job.every_s / PATIENCE, 2 * last_try_s(&e->record));
}

static void add_alarm(const struct queue_entry *e, const struct record *nightly, time_t now)
{
	const struct record *r = &e->record;
	const char *site = e->job.subject, *note = interval_note(r, nightly);
	const time_t allowed_s = MISSED * e->job.every_s;

	/* Otherwise the alarm would come and go with each of its backups. */
	if (!r->failures && (SHARE + 1) * r->took_s >= allowed_s)
		alarm_add("backup/missed", site,
			  "the backup of %s takes too long for its `backup-every`", site);
	else if (now - MAX(interval_last_good(r, nightly), r->known) >= allowed_s)
		alarm_add("backup/missed", site, "%s has missed a backup of its `backup-every`%s%s",
			  site, *note ? ": " : "", note);
	if (job_is_warning(note) && !job_is_warning(nightly->reason))
		alarm_add("backup/incomplete", site, QUEUE_INCOMPLETE " (%s)", site, note);
}

void interval_add_alarms(const struct queue *q, time_t now)
{
	for (size_t i = 0; i < q->sites; i++)
		if (q->interval[i].job.every_s)
			add_alarm(&q->interval[i], &q->entry[i + 1].record, now);
}
