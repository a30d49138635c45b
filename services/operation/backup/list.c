/* `backup list`, `backup now` and `backup prove`. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/backup/interval.h"
#include "services/operation/backup/request.h"
#include "services/operation/backup/schedule.h"
#include "services/operation/backup/snapshot.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/syntax/moment.h"

static void list_snapshots(const struct cluster *cluster, const struct request *request,
			   bool *first)
{
	const struct snapshots list = snapshot_list(cluster, request->site);
	char time[MOMENT_BYTES];

	if (list.purged && !request->purged)
		log_info("a site %s was purged; --purged lists its backups", request->site);
	if (request->json)
		json_open(first, NULL, '[');
	else
		printf("%-20s  %-8s  %9s  %s\n", "TIME", "ID", "MIB", "DATABASE");
	for (size_t i = 0; i < list.count; i++) {
		const struct snapshot *one = &list.all[i];
		if (one->purged != request->purged)
			continue;
		if (!request->json) {
			printf("%s  %.8s  %9.1f  %s%s\n", moment_text(one->time, time), one->id,
			       (double)one->bytes / (1 << 20), one->database ? "yes" : "no",
			       one->incomplete ? "  (incomplete)"
			       : one->lacking  ? "  (lacks a database)"
					       : "");
			continue;
		}
		json_open(first, NULL, '{');
		json_string(first, "time", moment_text(one->time, time));
		json_string(first, "id", one->id);
		json_number(first, "bytes", (int64_t)one->bytes);
		json_bool(first, "database", one->database);
		json_bool(first, "incomplete", one->incomplete);
		json_bool(first, "lacks_database", one->lacking);
		json_string(first, "repository", backup_repository(cluster, one->repository));
		json_close(first, '}');
	}
}

static const char *time_or(time_t time, const char *none)
{
	char text[MOMENT_BYTES];

	return time ? task_text("%s", moment_text(time, text)) : none;
}

static const char *joined(const char *notes, const char *title, const char *note)
{
	return *note ? task_text("%s%s%s%s", notes, *notes ? "; " : "", title, note) : notes;
}

static void list_jobs(const struct cluster *cluster, bool json, bool *first)
{
	if (json)
		json_open(first, NULL, '[');
	else
		printf("%-32s %-20s  %-20s  %s\n", "SITE", "LAST GOOD", "LAST PROVED", "NOTE");
	for (size_t i = 0; i < job_count(cluster); i++) {
		const struct job job = job_at(cluster, i);
		struct record record, proof, again;
		if (job.kind == JOB_PROVES)
			break;
		record_read(cluster, job.name, &record);
		record_read(cluster, task_text("%s" JOB_PROOF, job.name), &proof);
		record_read(cluster, task_text("%s" JOB_INTERVAL, job.name), &again);
		const time_t good = interval_last_good(&again, &record);
		const char *note =
			joined(record.reason, "backup-every: ", interval_note(&again, &record));
		if (!json) {
			printf("%-32s %-20s  %-20s  %s\n", job_title(&job), time_or(good, "never"),
			       time_or(proof.good, job.kind == JOB_SAVES_SITE ? "never" : "-"),
			       joined(note, "proof: ", proof.reason));
			continue;
		}
		json_open(first, NULL, '{');
		json_string(first, "site", job_title(&job));
		json_string(first, "last_good", time_or(good, ""));
		json_number(first, "every_s", job.every_s);
		json_number(first, "failures", record.failures);
		json_string(first, "note", note);
		json_string(first, "last_proved", time_or(proof.good, ""));
		json_string(first, "proof_note", proof.reason);
		json_close(first, '}');
	}
}

void request_list(struct worker_context *context, const struct request *request)
{
	bool first = true;

	restic_require(context->cluster);
	if (request->site[0])
		list_snapshots(context->cluster, request, &first);
	else
		list_jobs(context->cluster, request->json, &first);
	if (request->json)
		json_close(&first, ']');
}

static bool is_asked_for(const struct request *request, const struct job *job)
{
	if (!request->site[0])
		return job->kind <= JOB_SAVES_SITE;
	return strcmp(job->subject, request->site) == 0 &&
	       (job->kind == JOB_PROVES) == (request->action == ACTION_PROVE);
}

static bool await_job(const struct cluster *cluster, const struct job *job)
{
	struct record record;

	for (record_read(cluster, job->name, &record); record_is_wanted(&record);
	     record_read(cluster, job->name, &record)) {
		if (!job_is_possible(cluster, job)) {
			log_warnx("%s: waits for a restore, or is in quarantine", job_title(job));
			return false;
		}
		sleep(1);
	}
	if (record.reason[0])
		log_warnx("%s: %s", job_title(job), record.reason);
	if (!record.failures)
		answer_line(task_text("%s: %s", job_title(job),
				      job->kind == JOB_PROVES ? "proved" : "saved"));
	fflush(stdout);
	return !record.failures;
}

/* The schedule does the work, so it goes on without this command, and without this node. */
void request_now(struct worker_context *context, const struct request *request)
{
	const struct cluster *cluster = context->cluster;
	bool good = true;

	restic_require(cluster);
	if (request->site[0])
		task_site(cluster, request->site);
	sleep(1); /* a job that began in this second must not count */
	for (size_t i = 0; i < job_count(cluster); i++) {
		const struct job job = job_at(cluster, i);
		struct record record;
		if (!is_asked_for(request, &job))
			continue;
		record_read(cluster, job.name, &record);
		if (!record_want(cluster, job.name,
				 time(NULL) > record.begun ? time(NULL) : record.begun + 1))
			exit(1);
	}
	task_sync();
	if (creat(SCHEDULE_CHANGED, 0600) < 0)
		fatal("create " SCHEDULE_CHANGED);
	for (size_t i = 0; i < job_count(cluster); i++) {
		const struct job job = job_at(cluster, i);
		good &= !is_asked_for(request, &job) || await_job(cluster, &job);
	}
	if (!good)
		exit(1);
}
