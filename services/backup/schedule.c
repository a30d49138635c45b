#include "services/backup/schedule.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/backup/changeover.h"
#include "services/backup/jobs.h"
#include "services/backup/task.h"
#include "services/database/client.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define CHECK_LIMIT_S  ((time_t)8 * 3600) /* longer than any other, so it is the last */
#define REASONS_SHOWN  3
#define ALARM_FAILURES 2
#define CHECK_FAILURES 5 /* by then the lock of a dead node has expired */

const char *schedule_job(const struct cluster *cluster, size_t index)
{
	if (!backup_settings(cluster)->repository || index > cluster->share_count + 1)
		return NULL;
	return index == 0		      ? JOB_CLUSTER
	       : index > cluster->share_count ? JOB_CHECK
					      : cluster->share[index - 1].name;
}

const char *schedule_title(const char *job)
{
	return *job != '_' ? job : strcmp(job, JOB_CHECK) == 0 ? "(check)" : "(settings)";
}

static bool has_data(const struct cluster_share *site)
{
	return site->suspended != SITE_EMPTY;
}

bool schedule_is_possible(const struct cluster *cluster, const char *job)
{
	const struct cluster_share *site = cluster_find_share(cluster, job);

	if (site)
		return has_data(site) && !changeover_is_unfinished(job);
	return *job == '_' && cluster_any_site(cluster, has_data);
}

static time_t limit_of(const char *job, const struct record *record)
{
	return strcmp(job, JOB_CHECK) == 0 ? CHECK_LIMIT_S : record_limit_s(record);
}

static void start(struct schedule *s, const struct cluster *cluster, bool is_new)
{
	const bool wanted = record_is_wanted(&s->record);
	int messages[2];

	if (pipe2(messages, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("make a pipe");
	/* A job that ends this service, as by its need of memory, must let the others go first. */
	struct record interrupted = s->record;
	interrupted.failed = time(NULL);
	interrupted.failures++;
	if (!s->record.failures)
		snprintf(interrupted.reason, sizeof(interrupted.reason), "running, or interrupted");
	record_write(cluster, s->job, &interrupted);
	s->record.begun = wanted && s->record.wanted > time(NULL) ? s->record.wanted : time(NULL);
	s->started_ms = loop_now_ms();
	s->end_ms = s->started_ms + (uint64_t)limit_of(s->job, &s->record) * 1000;
	s->pid = task_fork();
	if (s->pid == 0) {
		dup2(messages[1], STDERR_FILENO);
		job_run(cluster, s->job, is_new || wanted);
		exit(0);
	}
	close(messages[1]);
	s->messages = messages[0];
}

static void print_alarm(FILE *alarm, const char *job, const struct record *record, size_t *shown)
{
	const time_t failures = strcmp(job, JOB_CHECK) == 0 ? CHECK_FAILURES : ALARM_FAILURES;

	if (*job == '_' && record->failures >= failures)
		fprintf(alarm, "; the job %s fails", schedule_title(job));
	else if (record_is_overdue(record, time(NULL)))
		fprintf(alarm, "; %s has had no good backup for %d hours", schedule_title(job),
			RECORD_OVERDUE_HOURS);
	else
		return;
	if (record->reason[0] && ++*shown <= REASONS_SHOWN)
		fprintf(alarm, " (%s)", record->reason);
}

void schedule_look(struct schedule *s, const struct cluster *cluster, FILE *alarm)
{
	const time_t now = time(NULL);
	FILE *published = metrics_begin();
	const char *job = NULL;
	time_t best = 0;
	size_t shown = 0;
	int lock = -1;
	const uint32_t hour = backup_settings(cluster)->hour;
	bool is_new = true, finished = !s->pid;

	for (size_t i = 0; now >= CLOCK_SET_S && (job = schedule_job(cluster, i)); i++) {
		struct record record;
		record_read(cluster, job, &record);
		if (s->pid && strcmp(job, s->job) == 0)
			record = s->record;
		if (!record.known) {
			record.known = now;
			s->unrecorded |= !record_write(cluster, job, &record);
		}
		is_new &= !record.good;
		finished &= !record.failures && !record_is_due(&record, now, hour);
		print_alarm(alarm, job, &record, &shown);
		if (*job != '_') {
			metrics_put_site("backup_timestamp_seconds", job, (uint64_t)record.good);
			fprintf(published, "# %s %ld\n", job, record.good);
		}
		const time_t place = record_is_wanted(&record) && record.failures < 2
					     ? 0
					     : limit_of(job, &record);
		if (s->pid || (lock >= 0 && place >= best) || !record_is_due(&record, now, hour))
			continue;
		const int own = task_lock(job, false);
		if (own < 0 || (!schedule_is_possible(cluster, job) && close(own) == 0))
			continue;
		if (lock >= 0)
			close(lock);
		lock = own;
		best = place;
		s->record = record;
		snprintf(s->job, sizeof(s->job), "%s", job);
	}
	metrics_publish();
	s->finished_night = finished ? record_night(now, hour) : 0;
	if (s->unrecorded || (now < CLOCK_SET_S && schedule_job(cluster, 0)))
		fputs(s->unrecorded ? "; the results cannot be written to the disk"
				    : "; the clock is not set",
		      alarm);
	if (lock >= 0) {
		start(s, cluster, is_new);
		close(lock);
	}
}

bool schedule_is_finished(const struct schedule *s, const struct cluster *cluster)
{
	return s->finished_night &&
	       s->finished_night == record_night(time(NULL), backup_settings(cluster)->hour);
}

void schedule_stop(struct schedule *s)
{
	if (!s->pid)
		return;
	task_kill(s->pid);
	close(s->messages);
	job_clean(s->job);
	s->pid = 0;
}

bool schedule_collect(struct schedule *s, const struct cluster *cluster)
{
	struct record *record = &s->record;
	const time_t took_s = (time_t)(loop_now_ms() - s->started_ms) / 1000;
	int status = -1;

	if (!s->pid || (waitpid(s->pid, &status, WNOHANG) == 0 && loop_now_ms() < s->end_ms))
		return false;
	client_read_messages(s->messages, record->reason, sizeof(record->reason));
	schedule_stop(s);
	if (status != 0 && !WIFEXITED(status))
		snprintf(record->reason, sizeof(record->reason), "it was stopped after %ld s",
			 took_s);
	log_info("%s: %s after %ld s. %s", schedule_title(s->job), status ? "failed" : "done",
		 took_s, record->reason);
	if (status == 0) {
		record->good = record->begun;
		record->took_s = took_s;
		record->failures = 0;
	} else {
		record->failed = time(NULL);
		record->failures++;
	}
	s->unrecorded = !record_write(cluster, s->job, record);
	return !s->unrecorded;
}
