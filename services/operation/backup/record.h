/*
 * What became of a job, on the replicated filesystem, so that the other data node can continue.
 * Each repository has its own folder of records.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_RECORD_H
#define SUPERVISOR_SERVICES_BACKUP_RECORD_H

#include <time.h>

#include "src/site/site.h"

#define RECORD_OVERDUE_HOURS   36
#define RECORD_DATABASES_BYTES 8192 /* 65 lines of lost.c */
#define RECORD_ROUND_DAYS      30   /* in which each site is proved, and all data is read */

struct record {
	time_t known;	 /* since when the job exists */
	time_t good;	 /* the start of its last success; 0: none */
	time_t took_s;	 /* … and how long that took */
	time_t begun;	 /* the start of its last try */
	time_t failed;	 /* the end of its last failure */
	time_t failures; /* since that success */
	char reason[400];
	time_t wanted; /* when an operator has last asked for it; a file of its own */
};

/* A missing one is all zero. */
void record_read(const struct cluster *cluster, const char *job, struct record *record);
/* Both return false after a message. */
bool record_write(const struct cluster *cluster, const char *job, const struct record *record);
bool record_want(const struct cluster *cluster, const char *job, time_t when);
void record_remove(const struct cluster *cluster, const char *job);
/* That the site has got a repository of its own, whose loss must not go unnoticed. */
void record_note_repository(const struct cluster *cluster, const char *site);
bool record_has_repository(const struct cluster *cluster, const char *site);
/* When each database of a site was last saved with tables (lost.h). A missing one is "". */
void record_read_databases(const struct cluster *cluster, const char *site,
			   char text[RECORD_DATABASES_BYTES]);
void record_write_databases(const struct cluster *cluster, const char *site, const char *text);

/* The rest is pure. */
bool record_is_wanted(const struct record *record);
/* When the latest night of backups began. */
time_t record_night(time_t now, uint32_t hour);
/* Between the last failure and the next try. */
time_t record_pause_s(const struct record *record);
bool record_is_due(const struct record *record, time_t now, uint32_t hour);
/* How long the next try may take. The shortest goes first, so a huge site delays no small one. */
time_t record_limit_s(const struct record *record);
bool record_is_overdue(const struct record *record, time_t now);
size_t record_proofs_a_night(size_t sites);
/* Between two proofs of a site. Only a proof prunes, so a site with many snapshots gets more. */
size_t record_proof_days(size_t sites, bool has_interval);

#endif
