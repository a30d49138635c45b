#include "services/operation/backup/schedule.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/operation/backup/digest.h"
#include "services/operation/backup/interval.h"
#include "services/operation/backup/task.h"
#include "services/sites/database/client.h"
#include "src/worker/alarms.h"
#include "src/worker/text.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/kernel/meminfo.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define LONG_JOB_MS 15000
#define DIGEST_MS   60000

/* NULL: its site has been removed. */
static struct queue_entry *entry_of(const struct schedule *s, const struct lane *lane)
{
	for (size_t i = 0; i < s->queue.count + s->queue.sites; i++)
		if (strcmp(s->queue.entry[i].job.name, lane->entry.job.name) == 0)
			return &s->queue.entry[i];
	return NULL;
}

/* An operator may have asked for the job again since its start. */
static void remember(const struct schedule *s, struct lane *lane)
{
	struct queue_entry *entry = entry_of(s, lane);

	if (!entry)
		return;
	const time_t wanted = entry->record.wanted;
	lane->entry.record.known = entry->record.known;
	entry->record = lane->entry.record;
	entry->record.wanted = wanted;
}

static void load(struct schedule *s, const struct cluster *cluster)
{
	struct queue *queue = &s->queue;

	free(queue->entry);
	queue->count = job_count(cluster);
	queue->sites = queue->count ? cluster->share_count : 0;
	queue->entry = allocated(calloc(queue->count + queue->sites + 1, sizeof(*queue->entry)));
	queue->interval = queue->entry + queue->count;
	queue->hour = backup_settings(cluster)->hour;
	for (size_t i = 0; i < queue->count + queue->sites; i++) {
		struct queue_entry *e = &queue->entry[i];
		e->job = i < queue->count ? job_at(cluster, i)
					  : job_of_interval(&cluster->share[i - queue->count]);
		record_read(cluster, e->job.name, &e->record);
		const bool is_expected = i < queue->count || e->job.every_s;
		if (is_expected == (e->record.known != 0))
			continue;
		e->record.known = is_expected ? time(NULL) : 0;
		s->unrecorded |= !record_write(cluster, e->job.name, &e->record);
	}
	for (size_t i = 0; i < SCHEDULE_LANES; i++)
		if (s->lane[i].pid)
			remember(s, &s->lane[i]);
	s->is_loaded = true;
	s->digest_ms = 0;
}

static void start(struct schedule *s, const struct cluster *cluster, struct lane *lane,
		  const struct queue_entry *entry)
{
	const bool wanted = record_is_wanted(&entry->record);
	const bool is_new = !s->queue.entry[0].record.good;
	struct record interrupted = entry->record;
	int messages[2];

	if (pipe2(messages, O_CLOEXEC | O_NONBLOCK) < 0)
		fatal("make a pipe");
	/* A job that ends this service, as by its need of memory, must let the others go first. */
	interrupted.failed = time(NULL);
	if (entry->job.kind == JOB_SAVES_AGAIN)
		interrupted.begun = interrupted.failed;
	if (!interrupted.failures++)
		snprintf(interrupted.reason, sizeof(interrupted.reason), "running, or interrupted");
	record_write(cluster, entry->job.name, &interrupted);
	*lane = (struct lane){.entry = *entry,
			      .begun = MAX(time(NULL), wanted ? entry->record.wanted : 0),
			      .started_ms = loop_now_ms(),
			      .digest = s->digest,
			      .messages = messages[0]};
	lane->pid = task_fork();
	if (lane->pid == 0) {
		dup2(messages[1], STDERR_FILENO);
		exit(job_run(cluster, &entry->job, is_new || wanted));
	}
	close(messages[1]);
}

static void end(struct lane *lane)
{
	task_kill(lane->pid);
	close(lane->messages);
	job_clean(&lane->entry.job);
	lane->pid = 0;
}

/* That is no failure. The record comes first: once the job is dead, a purge may remove it. */
static void postpone(const struct cluster *cluster, struct lane *lane)
{
	log_info("%s: postponed", lane->entry.job.name);
	record_write(cluster, lane->entry.job.name, &lane->entry.record);
	end(lane);
}

static void finish(struct schedule *s, const struct cluster *cluster, struct lane *lane, int status)
{
	const struct job *job = &lane->entry.job;
	struct record *record = &lane->entry.record;
	const time_t took_s = (time_t)(loop_now_ms() - lane->started_ms) / 1000;
	const bool warns = WIFEXITED(status) && WEXITSTATUS(status) == JOB_WARNS;
	char said[sizeof(record->reason)];

	client_read_messages(lane->messages, said, sizeof(said));
	end(lane);
	if (!WIFEXITED(status))
		snprintf(said, sizeof(said), "it was stopped after %ld s", took_s);
	text_format(record->reason, sizeof(record->reason), "%s%s", warns ? JOB_WARNING : "", said);
	record->begun = lane->begun;
	if (status == 0 || warns) {
		record->good = lane->begun;
		record->took_s = took_s;
		record->failures = 0;
	} else {
		record->failed = time(NULL);
		record->failures++;
	}
	if (job->kind == JOB_SAVES_SETTINGS)
		s->saved_digest = lane->digest;
	log_info("%s: %s%s after %ld s. %s", job_title(job),
		 job->kind == JOB_PROVES	? "proof "
		 : job->kind == JOB_SAVES_AGAIN ? "backup-every "
						: "",
		 record->failures ? "failed" : "done", took_s, record->reason);
	remember(s, lane);
	s->unrecorded = !record_write(cluster, job->name, record);
}

/* Returns whether the job has ended. */
static bool collect(struct schedule *s, const struct cluster *cluster, struct lane *lane)
{
	const uint64_t end_ms = lane->started_ms + (uint64_t)queue_limit_s(&lane->entry) * 1000;
	const struct queue_entry *entry = entry_of(s, lane);
	int status = -1;

	if (waitpid(lane->pid, &status, WNOHANG) != 0 || loop_now_ms() >= end_ms)
		finish(s, cluster, lane, status);
	else if (task_is_claimed(lane->entry.job.subject) || !entry || !entry->record.known)
		postpone(cluster, lane);
	return !lane->pid;
}

static bool has_memory(uint64_t bytes)
{
	uint64_t total = 0, available = 0;

	return meminfo_read("/proc/meminfo", &total, &available) && available >= bytes;
}

/*
 * A free lane, or one whose job must give way. NULL: this job must wait. Repeated tries get only one
 * lane, so sites that always fail cannot fill both.
 */
static struct lane *lane_for(struct schedule *s, const struct queue_entry *entry, bool is_roomy)
{
	const enum queue_rank rank = queue_rank(entry);
	struct lane *unused = NULL, *lowest = NULL;

	for (struct lane *lane = s->lane; lane < s->lane + SCHEDULE_NIGHT_LANES; lane++) {
		const enum queue_rank other = queue_rank(&lane->entry);
		if (!lane->pid)
			unused = lane;
		else if (strcmp(lane->entry.job.subject, entry->job.subject) == 0)
			return other == QUEUE_UPKEEP && rank > other ? lane : NULL;
		else if (rank == QUEUE_UPKEEP || (rank == QUEUE_RETRY && other == rank))
			return NULL;
		else if (!lowest || other < queue_rank(&lowest->entry))
			lowest = lane;
	}
	if (!lowest || (unused && is_roomy))
		return unused;
	return queue_rank(&lowest->entry) < rank ? lowest : NULL;
}

/*
 * The backup of `backup-every` that must give way to this job, or NULL. It has started with all of
 * backup_memory() available, so its own use of that is no reason yet.
 */
static struct lane *in_the_way(struct schedule *s, const struct cluster *cluster,
			       const struct job *job)
{
	for (struct lane *lane = s->lane + SCHEDULE_NIGHT_LANES; lane < s->lane + SCHEDULE_LANES;
	     lane++)
		if (lane->pid && (strcmp(lane->entry.job.subject, job->subject) == 0
					  ? job->kind == JOB_SAVES_SITE
					  : !has_memory(backup_memory(cluster) / 2)))
			return lane;
	return NULL;
}

static bool start_if_unlocked(struct schedule *s, const struct cluster *cluster, struct lane *lane,
			      const struct queue_entry *entry)
{
	const int lock = task_lock(entry->job.subject, false);

	if (lock < 0)
		return false;
	start(s, cluster, lane, entry);
	close(lock);
	return true;
}

static bool start_next(struct schedule *s, const struct cluster *cluster)
{
	const bool is_roomy = schedule_running(s) && has_memory(backup_memory(cluster));

	for (size_t i = 0; i < SCHEDULE_NIGHT_LANES; i++)
		if (s->lane[i].pid && loop_now_ms() - s->lane[i].started_ms < LONG_JOB_MS)
			return false;
	for (size_t i = 0; i < s->queue.count; i++) {
		struct queue_entry *e = &s->queue.entry[i];
		const struct cluster_share *site = cluster_find_share(cluster, e->job.subject);
		/* A rebuild has many empty sites, and each would cost a round of the loop below. */
		e->blocked = !lane_for(s, e, is_roomy) || (site && site->suspended == SITE_EMPTY);
	}
	for (struct queue_entry *e = NULL; (e = queue_next(&s->queue, time(NULL)));
	     e->blocked = true) {
		struct lane *lane = lane_for(s, e, is_roomy);
		if (!lane || task_is_claimed(e->job.subject) || !job_is_possible(cluster, &e->job))
			continue;
		struct lane *other = lane->pid ? lane : in_the_way(s, cluster, &e->job);
		if (other) {
			postpone(cluster, other);
			return true; /* its processes keep their lock for another moment */
		}
		if (start_if_unlocked(s, cluster, lane, e))
			return true;
	}
	return false;
}

/* A backup into the main repository would stop the check of that (save.c). */
static bool is_occupied(const struct schedule *s, const struct cluster *cluster, const char *site)
{
	for (const struct lane *lane = s->lane; lane < s->lane + SCHEDULE_LANES; lane++)
		if (lane->pid && (lane->entry.job.kind == JOB_CHECKS
					  ? !record_has_repository(cluster, site)
					  : strcmp(lane->entry.job.subject, site) == 0))
			return true;
	return task_is_claimed(site);
}

/* One at a time, unless that takes long. Then the next runs beside it, or else ends it. */
static bool start_interval(struct schedule *s, const struct cluster *cluster)
{
	struct lane *unused = NULL, *oldest = NULL;

	for (struct lane *lane = s->lane + SCHEDULE_NIGHT_LANES; lane < s->lane + SCHEDULE_LANES;
	     lane++)
		if (!lane->pid)
			unused = lane;
		else if (!oldest || lane->started_ms < oldest->started_ms)
			oldest = lane;
	const time_t run_s = oldest ? (time_t)(loop_now_ms() - oldest->started_ms) / 1000 : 0;
	for (struct queue_entry *e = s->queue.interval; e < s->queue.interval + s->queue.sites; e++)
		e->blocked = oldest && !interval_may_pass(e, run_s);
	for (struct queue_entry *e = NULL; (e = interval_next(&s->queue, time(NULL)));
	     e->blocked = true) {
		if (is_occupied(s, cluster, e->job.subject) || !job_is_possible(cluster, &e->job))
			continue;
		if (unused && (!schedule_running(s) || has_memory(backup_memory(cluster)))) {
			if (start_if_unlocked(s, cluster, unused, e))
				return true;
		} else if (oldest && run_s >= e->job.every_s / 4) {
			finish(s, cluster, oldest, -1);
			return true;
		}
	}
	return false;
}

bool schedule_step(struct schedule *s, const struct cluster *cluster)
{
	if (time(NULL) < CLOCK_SET_S)
		return false;
	bool changed = unlink(SCHEDULE_CHANGED) == 0 || !s->is_loaded;
	if (changed)
		load(s, cluster);
	if (s->queue.count && loop_now_ms() >= s->digest_ms) {
		s->digest = digest_of_settings();
		s->digest_ms = loop_now_ms() + DIGEST_MS;
	}
	for (size_t i = 0; i < SCHEDULE_LANES; i++)
		changed |= s->lane[i].pid && collect(s, cluster, &s->lane[i]);
	s->queue.settings_changed = s->digest != s->saved_digest;
	return start_next(s, cluster) || start_interval(s, cluster) || changed;
}

void schedule_report(const struct schedule *s, const struct cluster *cluster)
{
	FILE *published = metrics_begin();

	for (size_t i = 0; i < s->queue.sites; i++) {
		const struct queue_entry *e = &s->queue.entry[i + 1];
		const time_t good = interval_last_good(&s->queue.interval[i].record, &e->record);
		metrics_put_site("backup_timestamp_seconds", e->job.name, (uint64_t)good);
		fprintf(published, "# %s %ld\n", e->job.name, good);
	}
	metrics_publish();
	queue_add_alarms(&s->queue, time(NULL));
	interval_add_alarms(&s->queue, time(NULL));
	if (s->unrecorded)
		alarm_add("backup", NULL, "the results cannot be written to the disk");
	if (time(NULL) < CLOCK_SET_S && job_count(cluster))
		alarm_add("backup", NULL, "the clock is not set");
}

const struct job *schedule_running(const struct schedule *s)
{
	const struct lane *oldest = NULL;

	for (const struct lane *lane = s->lane; lane < s->lane + SCHEDULE_LANES; lane++)
		if (lane->pid && (!oldest || lane->started_ms < oldest->started_ms))
			oldest = lane;
	return oldest ? &oldest->entry.job : NULL;
}

void schedule_stop(struct schedule *s)
{
	for (size_t i = 0; i < SCHEDULE_LANES; i++)
		if (s->lane[i].pid)
			end(&s->lane[i]);
	s->is_loaded = false;
	s->saved_digest = 0;
}
