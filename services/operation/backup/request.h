/*
 * From a verb to the service, which is the same executable: this struct with the verb's standard
 * output, then one byte with its standard error. The response is one byte, the exit code.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_REQUEST_H
#define SUPERVISOR_SERVICES_BACKUP_REQUEST_H

#include <time.h>

#include "src/worker/worker.h"

#define REQUEST_SOCKET "/run/backup.sock"
#define REQUEST_LATEST ((time_t)1 << 40)

enum action {
	ACTION_NONE,
	ACTION_LIST,
	ACTION_NOW,
	ACTION_PROVE,
	ACTION_RESTORE,
	ACTION_UNDO,
	ACTION_DISCARD,
	ACTION_KEYS,
	ACTION_CLONE,
	ACTION_PURGE,
	ACTION_DIFF,
	ACTION_DELETE,
	ACTIONS
};

struct request {
	enum action action;
	char site[NAME_BYTES];	 /* "": all */
	char source[NAME_BYTES]; /* of the data; another site for a clone */
	time_t as_of;		 /* 0: a clone of the live site */
	bool files, database, force, suspended, purged, json;
	char path[1024]; /* of the files, relative; "": all */
};

/* These are tasks (task.h). */
void request_list(struct worker_context *context, const struct request *request);
/* Also ACTION_PROVE. */
void request_now(struct worker_context *context, const struct request *request);
/* Also ACTION_UNDO and ACTION_CLONE. */
void request_restore(struct worker_context *context, const struct request *request);
void request_discard(struct worker_context *context, const struct request *request);
void request_keys(struct worker_context *context, const struct request *request);
void request_purge(struct worker_context *context, const struct request *request);
void request_diff(struct worker_context *context, const struct request *request);
void request_delete(struct worker_context *context, const struct request *request);

#endif
