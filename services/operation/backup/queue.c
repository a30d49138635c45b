#include "services/operation/backup/queue.h"

#include "src/worker/alarms.h"

#define CHECK_LIMIT_S  ((time_t)8 * 3600) /* longer than any backup's, so it goes after them */
#define NEW_SITE_S     10		  /* for its directory and database */
#define SETTINGS_SHARE 4		  /* their backups take at most a quarter of the time */
#define PROOF_SHARE    100 /* one site's proofs take at most a hundredth of the time */
#define PROOF_DAYS_MAX 60
#define ALARM_FAILURES 2
#define CHECK_FAILURES 5 /* an operator may be pruning */

static bool is_urgent(const struct record *record)
{
	return record_is_wanted(record) && record->failures < 2;
}

enum queue_rank queue_rank(const struct queue_entry *e)
{
	if (e->job.kind >= JOB_CHECKS)
		return QUEUE_UPKEEP;
	if (record_is_wanted(&e->record))
		return QUEUE_WANTED;
	return e->record.failures ? QUEUE_RETRY : QUEUE_FIRST_TRY;
}

time_t queue_limit_s(const struct queue_entry *e)
{
	if (e->job.kind == JOB_SAVES_AGAIN)
		return e->job.every_s;
	return e->job.kind >= JOB_CHECKS ? CHECK_LIMIT_S : record_limit_s(&e->record);
}

/* A proof that keeps failing is repeated each night, and takes no other site's turn. */
static bool is_proof_due(const struct queue *q, const struct queue_entry *e, time_t now,
			 bool has_turn)
{
	const struct record *proof = &e->record, *backup = &(e - q->count / 2)->record;
	const time_t night = record_night(now, q->hour);

	if (proof->failures >= ALARM_FAILURES)
		return record_night(proof->failed, q->hour) != night;
	if (proof->failures)
		return record_is_due(proof, now, q->hour);
	if (e->job.every_s)
		has_turn =
			proof->good > now || (night - record_night(proof->good, q->hour)) / 86400 >=
						     (time_t)record_proof_days(q->sites, true);
	return has_turn && backup->good && proof->known < night &&
	       record_is_due(proof, now, q->hour) &&
	       (proof->good > now || now - proof->good >= PROOF_SHARE * proof->took_s);
}

static bool is_due(const struct queue *q, const struct queue_entry *e, time_t now, bool has_turn)
{
	const struct record *record = &e->record;

	if (record_is_wanted(record))
		return true;
	if (e->job.kind == JOB_PROVES)
		return is_proof_due(q, e, now, has_turn);
	if (e->job.kind == JOB_SAVES_SETTINGS)
		return (q->settings_changed && !record->failures &&
			now - record->good >= SETTINGS_SHARE * record->took_s) ||
		       record_is_due(record, now, q->hour);
	return (now < record->known || now >= record->known + NEW_SITE_S) &&
	       record_is_due(record, now, q->hour);
}

/* The lowest goes first. Of the proofs, that is the site that has waited longest. */
static time_t place_of(const struct queue_entry *e)
{
	if (is_urgent(&e->record) || (e->job.kind == JOB_SAVES_SETTINGS && !e->record.failures))
		return 0;
	if (e->job.kind == JOB_PROVES && !record_is_wanted(&e->record))
		return e->record.begun ? e->record.begun : e->record.known;
	return queue_limit_s(e);
}

struct queue_entry *queue_next(const struct queue *q, time_t now)
{
	struct queue_entry *best = NULL;
	size_t proved = 0;

	for (size_t i = q->count / 2 + 1; i < q->count; i++)
		proved += !q->entry[i].job.every_s &&
			  record_night(q->entry[i].record.good, q->hour) ==
				  record_night(now, q->hour);
	for (size_t i = 0; i < q->count; i++) {
		struct queue_entry *e = &q->entry[i];
		if (!e->blocked && (!best || place_of(e) < place_of(best)) &&
		    is_due(q, e, now, proved < record_proofs_a_night(q->count / 2 - 1)))
			best = e;
	}
	return best;
}

/* Returns the text, so that the reason can follow; NULL: there is no alarm. */
static FILE *begin_alarm(const struct queue_entry *e, time_t now)
{
	const struct record *r = &e->record;
	const enum job_kind kind = e->job.kind;
	const char *title = job_title(&e->job);
	const char *site = *e->job.subject == '_' ? NULL : e->job.subject;
	const bool fails = r->failures >= (kind == JOB_CHECKS ? CHECK_FAILURES : ALARM_FAILURES);
	FILE *to = NULL;

	if (kind == JOB_PROVES && fails)
		fprintf(to = alarm_begin("backup/proof", site),
			"the backup of %s fails its trial restore", title);
	else if (kind == JOB_PROVES &&
		 (now - (r->good ? r->good : r->known)) / 86400 >= PROOF_DAYS_MAX)
		fprintf(to = alarm_begin("backup/proof", site),
			"%s has had no trial restore for %d days", title, PROOF_DAYS_MAX);
	else if (kind != JOB_SAVES_SITE && fails)
		fprintf(to = alarm_begin("backup/job", site), "the job %s fails", title);
	else if (kind != JOB_PROVES && record_is_overdue(r, now))
		fprintf(to = alarm_begin("backup", site), "%s has had no good backup for %d hours",
			title, RECORD_OVERDUE_HOURS);
	else if (!job_is_warning(r->reason))
		return NULL;
	else if (kind == JOB_PROVES)
		fprintf(to = alarm_begin("backup/repository", site),
			"the repository of %s fails its check or prune", title);
	else
		fprintf(to = alarm_begin("backup/incomplete", site), QUEUE_INCOMPLETE, title);
	return to;
}

void queue_add_alarms(const struct queue *q, time_t now)
{
	for (size_t i = 0; i < q->count; i++) {
		FILE *text = begin_alarm(&q->entry[i], now);
		if (text && *q->entry[i].record.reason)
			fprintf(text, " (%s)", q->entry[i].record.reason);
	}
}
