/* `backup list` and `backup now`. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/backup/jobs.h"
#include "services/backup/request.h"
#include "services/backup/restic.h"
#include "services/backup/schedule.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/syntax/moment.h"

static void list_snapshots(const struct cluster *cluster, const struct request *request,
			   bool *first)
{
	struct snapshot *all = NULL;
	const size_t count = restic_snapshots(cluster, request->site, &all);
	char time[MOMENT_BYTES];

	if (request->json)
		json_open(first, NULL, '[');
	else
		printf("%-20s  %-8s  %9s  %s\n", "TIME", "ID", "MIB", "DATABASE");
	for (size_t i = 0; i < count; i++) {
		const struct snapshot *one = &all[i];
		if (!request->json) {
			printf("%s  %.8s  %9.1f  %s\n", moment_text(one->time, time), one->id,
			       (double)one->bytes / (1 << 20), one->database ? "yes" : "no");
			continue;
		}
		json_open(first, NULL, '{');
		json_string(first, "time", moment_text(one->time, time));
		json_string(first, "id", one->id);
		json_number(first, "bytes", (int64_t)one->bytes);
		json_bool(first, "database", one->database);
		json_close(first, '}');
	}
}

static void list_jobs(const struct cluster *cluster, bool json, bool *first)
{
	const char *job = NULL;
	char time[MOMENT_BYTES];
	struct record record;

	if (json)
		json_open(first, NULL, '[');
	else
		printf("%-32s %-20s  %s\n", "SITE", "LAST GOOD", "NOTE");
	for (size_t i = 0; (job = schedule_job(cluster, i)); i++) {
		record_read(cluster, job, &record);
		moment_text(record.good, time);
		if (!json) {
			printf("%-32s %-20s  %s\n", schedule_title(job),
			       record.good ? time : "never", record.reason);
			continue;
		}
		json_open(first, NULL, '{');
		json_string(first, "site", schedule_title(job));
		json_string(first, "last_good", record.good ? time : "");
		json_number(first, "failures", record.failures);
		json_string(first, "note", record.reason);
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

static bool is_asked_for(const struct request *request, const char *job)
{
	return request->site[0] ? strcmp(job, request->site) == 0 : strcmp(job, JOB_CHECK) != 0;
}

static bool await_job(const struct cluster *cluster, const char *job)
{
	struct record record;

	for (record_read(cluster, job, &record); record_is_wanted(&record);
	     record_read(cluster, job, &record)) {
		if (!schedule_is_possible(cluster, job)) {
			log_warnx("%s: waits for a restore", schedule_title(job));
			return false;
		}
		sleep(1);
	}
	if (record.reason[0])
		log_warnx("%s: %s", schedule_title(job), record.reason);
	if (!record.failures)
		answer_line(task_text("%s: saved", schedule_title(job)));
	fflush(stdout);
	return !record.failures;
}

/* The schedule does the work, so it goes on without this command, and without this node. */
void request_now(struct worker_context *context, const struct request *request)
{
	const struct cluster *cluster = context->cluster;
	const char *job = NULL;
	bool good = true;

	restic_require(cluster);
	if (request->site[0])
		task_site(cluster, request->site);
	sleep(1); /* a job that began in this second must not count */
	for (size_t i = 0; (job = schedule_job(cluster, i)); i++) {
		struct record record;
		record_read(cluster, job, &record);
		if (is_asked_for(request, job) &&
		    !record_want(cluster, job,
				 time(NULL) > record.begun ? time(NULL) : record.begun + 1))
			exit(1);
	}
	task_sync();
	for (size_t i = 0; (job = schedule_job(cluster, i)); i++)
		good &= !is_asked_for(request, job) || await_job(cluster, job);
	if (!good)
		exit(1);
}
