/* Runs restic in its sandbox (confine.h), in a task (task.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_RESTIC_H
#define SUPERVISOR_SERVICES_BACKUP_RESTIC_H

#include <stdio.h>

#include "services/operation/backup/confine.h"
#include "services/operation/backup/task.h"

#define RESTIC_WORDS 200

enum {
	RESTIC_INCOMPLETE = 3,
	RESTIC_NO_REPOSITORY = 10,
	RESTIC_LOCKED = 11,
	RESTIC_NO_MEMORY = 137 /* killed, by the limit or by the kernel */
};

struct restic {
	const char *word[RESTIC_WORDS];
	const char *site;		/* whose repository (repository.h); NULL: the main one */
	struct confinement confinement; /* the first two paths to read are restic.c's */
	const char *cache;		/* its name, if that is not `site` */
	bool limited;			/* it is killed above backup_memory() */
	int output;			/* 0: discarded */
	char said[600];			/* the result: its first messages, as one line */
	bool only_vanished;		/* each message is of a file that was deleted meanwhile */
};

/* That there is a repository, and the program. */
void restic_require(const struct cluster *cluster);
/* The directory of a repository's cache. */
const char *restic_cache(const char *site);
void restic_add(struct restic *restic, const char *word);
/* Returns the exit code. */
int restic_try(const struct cluster *cluster, struct restic *restic);
/* Ends the task unless the code is 0. */
void restic_expect(const struct restic *restic, int code);
void restic_run(const struct cluster *cluster, struct restic *restic);
/* Directs the output of the next run into a temporary file. rewind(3) it afterwards. */
FILE *restic_capture(struct restic *restic);

#endif
