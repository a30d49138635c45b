/*
 * Who owns a site's files. A change of user begins with the site's directory and ends with the
 * directory of its sessions, so these two tell whether one is pending.
 */
#ifndef SUPERVISOR_SITE_OWNERS_H
#define SUPERVISOR_SITE_OWNERS_H

#include <sys/types.h>

/* Owns the files of a removed site once another site has its user. No process runs as it. */
#define REMOVED_USER 65000

/* 0: missing, or not owned by a site's user. A site can rename a file of root's to `.sessions`. */
struct owners {
	uid_t top, sessions;
};

/* Of a site's open directory. -1 with errno. */
int owners_read(int site_fd, struct owners *owners);
/* Whether some of the files still belong to an earlier user than `user`. */
bool owners_pending(const struct owners *owners, uid_t user);

#endif
