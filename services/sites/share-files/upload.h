/*
 * An archive that an operator puts into a share (`supervisor fill`), while that is served.
 *
 * Like a seed it is unpacked beside the shares, written to the disks, and only then moved in. If
 * something ends that before, nothing of it is in the share; a move that was interrupted is
 * completed at the next start.
 *
 *	ROOT/.filling/SHARE/unpacking@NODE    what it is called then: complete.h
 *
 * tar(1) unpacks, as the share's user or its staging user (staging.h), and can write nowhere else. So what is wrong or evil in an
 * archive is wrong or evil in a place that belongs to whoever sent it.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_UPLOAD_H
#define SUPERVISOR_SERVICES_SHARE_FILES_UPLOAD_H

#include <stdint.h>
#include <sys/types.h>

#include "src/worker/worker.h"

#define UPLOAD_PATH_BYTES 1024

/*
 * What a client sends first, in one message, with the archive's descriptor (SCM_RIGHTS). Both ends
 * are the same executable.
 */
struct upload_request {
	uint32_t kind; /* SHARE_FILES_FILL */
	char share[NAME_BYTES];
	char path[UPLOAD_PATH_BYTES]; /* in the share, relative; "": the share itself */
	char link[UPLOAD_PATH_BYTES]; /* a link in the share that is to lead to `path` then; "":
					 none */
	bool replace;
};

/* Then it gets lines, each with its kind before it. The last is DONE or FAILED. */
enum { UPLOAD_PROGRESS = '.', UPLOAD_NOTE = '!', UPLOAD_DONE = '+', UPLOAD_FAILED = '-' };

/* A relative path without empty, "." and ".." parts. */
bool upload_path_valid(const char *path);

/* Serves one client of `client`. Exit code. */
int upload_serve(int client, const char *directory, gid_t group);

#endif
