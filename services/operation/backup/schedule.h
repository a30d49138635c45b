/*
 * Runs the nightly jobs in the order of the queue (queue.h).
 *
 * One runs at a time. If it takes long, the backups of the other sites pass it in a second lane.
 * The backups of `backup-every` (interval.h) have two further lanes, and give way to all of these.
 * The records are kept in memory, so the end of a job reads no file of another one.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_SCHEDULE_H
#define SUPERVISOR_SERVICES_BACKUP_SCHEDULE_H

#include "services/operation/backup/queue.h"

#define SCHEDULE_NIGHT_LANES 2 /* they come first */
#define SCHEDULE_LANES	     4
/* A command creates this file when it has changed a record. */
#define SCHEDULE_CHANGED "/tmp/records-changed"

struct lane {
	pid_t pid;		  /* of the job, and of its process group; 0: none runs */
	struct queue_entry entry; /* as it was before */
	time_t begun;
	uint64_t started_ms, digest;
	int messages;
};

/* All zero at first. */
struct schedule {
	struct queue queue;
	struct lane lane[SCHEDULE_LANES];
	bool is_loaded;	 /* the owner clears it when the records or the sites may have changed */
	bool unrecorded; /* the disk has refused a record */
	uint64_t digest, saved_digest, digest_ms; /* of the settings */
};

/* Collects, stops and starts jobs. Returns whether there is something new to report. */
bool schedule_step(struct schedule *schedule, const struct cluster *cluster);
/* Publishes the metrics, and adds the alarms. */
void schedule_report(const struct schedule *schedule, const struct cluster *cluster);
/* The job that has been running longest. NULL: none. */
const struct job *schedule_running(const struct schedule *schedule);
/* Kills the jobs. They stay due. */
void schedule_stop(struct schedule *schedule);

#endif
