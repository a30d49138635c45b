/* Which job (jobs.h) goes next, and which raise the alarm. Pure. */
#ifndef SUPERVISOR_SERVICES_BACKUP_QUEUE_H
#define SUPERVISOR_SERVICES_BACKUP_QUEUE_H

#include <stdio.h>

#include "services/operation/backup/jobs.h"
#include "services/operation/backup/record.h"

#define QUEUE_INCOMPLETE "the backup of %s lacks files or a database"

struct queue_entry {
	struct job job;
	struct record record;
	bool blocked; /* it cannot start at present */
};

struct queue {
	struct queue_entry *entry; /* numbered like the jobs */
	size_t count;
	struct queue_entry *interval; /* one for each site (interval.h); they follow the others */
	size_t sites;
	uint32_t hour;
	bool settings_changed;
};

/* A job gives its place up to one of a higher rank, if there is no other place. */
enum queue_rank { QUEUE_UPKEEP, QUEUE_RETRY, QUEUE_FIRST_TRY, QUEUE_WANTED };

/* NULL: none is due. */
struct queue_entry *queue_next(const struct queue *queue, time_t now);
enum queue_rank queue_rank(const struct queue_entry *entry);
time_t queue_limit_s(const struct queue_entry *entry);
/* Prints "; PHRASE" for each job that needs a person. */
void queue_add_alarms(const struct queue *queue, time_t now);

#endif
