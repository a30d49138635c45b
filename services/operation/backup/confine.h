/*
 * The sandbox of the programs that read a site's files or a server's responses.
 *
 * A site can swap a directory for a link while it is read. Landlock keeps that link from leading to
 * another site, to node.conf or to /proc/self/environ.
 *
 * Copies of a site are "parked": their uids are higher by PARKED_USER, so they count against no
 * quota. A program that writes one is root of a user namespace with that offset. It can set owners
 * and modes, and has no privilege elsewhere.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_CONFINE_H
#define SUPERVISOR_SERVICES_BACKUP_CONFINE_H

#include "src/base/subprocess.h"

#define READER_USER   813
#define PARKED_USER   200000 /* above the staging users of `fill` */
#define CONFINE_TMP   "/tmp/work"
#define CONFINE_PATHS 8

struct confinement {
	const char *read[CONFINE_PATHS]; /* besides programs and libraries */
	const char *write;
	bool parks; /* else it is READER_USER, and ignores the modes of what it may read */
};

/* For `prepare` of a struct subprocess. */
int confine(const void *confinement);

/* Of all below an open directory that no site can change. They end the process on a failure. */
void confine_park(int fd);
/* Root's files become root's again. All others go to `user`. */
void confine_unpark(int fd, uid_t user);

#endif
