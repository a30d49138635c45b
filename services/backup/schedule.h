/* Runs the nightly jobs (jobs.h), one at a time. */
#ifndef SUPERVISOR_SERVICES_BACKUP_SCHEDULE_H
#define SUPERVISOR_SERVICES_BACKUP_SCHEDULE_H

#include <stdio.h>

#include "services/backup/record.h"

/* All zero at first. */
struct schedule {
	pid_t pid; /* of the job, and of its process group; 0: none runs */
	char job[NAME_BYTES];
	struct record record;
	uint64_t started_ms, end_ms;
	int messages;
	bool unrecorded;       /* the disk has refused a record */
	time_t finished_night; /* all its jobs had succeeded at the last look; 0: look again */
};

/* Starts the next job if none runs. Publishes the metrics, and prints "; PHRASE" for each alarm. */
void schedule_look(struct schedule *schedule, const struct cluster *cluster, FILE *alarm);
/* Whether a look, which reads the record of every site, would find nothing to do. */
bool schedule_is_finished(const struct schedule *schedule, const struct cluster *cluster);
/* Returns whether a job has ended, and the next may start at once. */
bool schedule_collect(struct schedule *schedule, const struct cluster *cluster);
/* Kills the job. It stays due. */
void schedule_stop(struct schedule *schedule);
/* The job with that number, in the order of a night; NULL after the last. */
const char *schedule_job(const struct cluster *cluster, size_t index);
/* False for data that is about to be replaced, which must not become the latest backup. */
bool schedule_is_possible(const struct cluster *cluster, const char *job);
/* For messages. */
const char *schedule_title(const char *job);

#endif
