/*
 * Until it is moved in, an archive for a site with a quota belongs to the site's staging user, who
 * has a quota of the same size. So it does not count twice beside the files that it replaces, and
 * the site can write meanwhile.
 */
#ifndef SUPERVISOR_SITE_STAGING_H
#define SUPERVISOR_SITE_STAGING_H

#include <stdint.h>
#include <sys/types.h>

/* The staging user of a site's user. */
uid_t staging_user(uid_t user);
/* If `name` is staged, it and all below it go to the site's user. -1 with errno. */
int staging_hand_over(int fd, const char *name);

/* Negative: the site shrinks. */
struct staging_growth {
	int64_t bytes, files;
};

/* What moving the tree `stage_fd` into `site_fd` adds to the usage of `user`. -1 with errno. */
int staging_measure(int stage_fd, int site_fd, uid_t user, bool replace,
		    struct staging_growth *growth);

#endif
