/*
 * What the data nodes know about each directory at the top of the filesystem. It is stored there
 * too, so it moves with a site's address. The paths are relative to the working directory.
 *
 *   checked/NAME     an empty file, written after each complete walk
 *   begun/NAME       a byte for each walk that has begun and not ended
 *   damaged/NAME     the number of damaged files, and the first paths; each ends with a NUL
 *   requests/NAME    an operator's request: SCRUB_CHECK or SCRUB_REMOVE. It is deleted when done
 */
#ifndef SUPERVISOR_SERVICES_SCRUB_FINDINGS_H
#define SUPERVISOR_SERVICES_SCRUB_FINDINGS_H

#include <limits.h>
#include <stddef.h>
#include <time.h>

#define SCRUB_FOLDER   ".scrub"
#define SCRUB_CHECKED  SCRUB_FOLDER "/checked"
#define SCRUB_BEGUN    SCRUB_FOLDER "/begun"
#define SCRUB_DAMAGED  SCRUB_FOLDER "/damaged"
#define SCRUB_REQUESTS SCRUB_FOLDER "/requests"
#define SCRUB_CHECK    "check"
#define SCRUB_REMOVE   "remove"
#define SCRUB_UNKNOWN  "(no path is known)"

struct damage {
	unsigned long count;
	size_t bytes;
	/* Each begins with "/", which is the top directory itself. Or it is SCRUB_UNKNOWN. */
	char paths[4 * PATH_MAX];
};

/* Counts it, and keeps the path if there is room. */
void damage_add(struct damage *damage, const char *path);
/* The path after `previous`, or the first after NULL. NULL: there are no more. */
const char *damage_next(const struct damage *damage, const char *previous);

/* False: none is recorded. */
bool findings_read(const char *name, struct damage *damage);
/* When the last walk ended. 0: never. */
time_t findings_checked(const char *name);
/* Returns a static buffer. */
const char *findings_path(const char *folder, const char *name);

/*
 * A walk that crashes the kernel would be repeated on each data node for ever. So it is noted on the
 * disk first. False: several walks have not ended, and no further one may begin.
 */
bool findings_begin(const char *name);
void findings_end(const char *name);

/* These return false after a message. */
/* Stores the result of a walk. */
bool findings_write(const char *name, const struct damage *damage);
bool findings_request(const char *name, const char *request);

#endif
