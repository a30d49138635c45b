/*
 * Runs restic, in a task (task.h). The snapshots have these tags and paths:
 *
 *   site:NAME            /data/NAME
 *   site:NAME, database  also /data/.backup/NAME.sql.gz
 *   cluster              certificates, SSH host key, users' services and profiles, and /tmp/settings
 *                        with cluster.conf and the secrets; client/rebuild.py reads these
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_RESTIC_H
#define SUPERVISOR_SERVICES_BACKUP_RESTIC_H

#include <time.h>

#include "services/backup/confine.h"
#include "services/backup/task.h"

#define BACKUP_FOLDER DATA "/.backup"
#define DUMP_PATH     BACKUP_FOLDER "/%s.sql.gz"
#define RESTIC_WORDS  24

enum { RESTIC_INCOMPLETE = 3, RESTIC_NO_REPOSITORY = 10, RESTIC_LOCKED = 11 };

struct restic {
	const char *word[RESTIC_WORDS];
	struct confinement confinement; /* the first two paths to read are restic.c's */
	int output;			/* 0: discarded */
	char said[600];			/* the result: its first messages, as one line */
	bool only_vanished;		/* each message is of a file that was deleted meanwhile */
};

/* That there is a repository, and the program. */
void restic_require(const struct cluster *cluster);
/* Returns the exit code. */
int restic_try(const struct cluster *cluster, struct restic *restic);
void restic_run(const struct cluster *cluster, struct restic *restic);

struct snapshot {
	const char *id, *site; /* site "": of the cluster */
	time_t time;
	uint64_t bytes;
	bool database;
};

/* Those of one site ("": of the cluster), the oldest first. Returns how many. */
size_t restic_snapshots(const struct cluster *cluster, const char *site, struct snapshot **all);
/* The last one that is not later than `as_of`. */
struct snapshot restic_find(const struct cluster *cluster, const char *site, time_t as_of);

#endif
