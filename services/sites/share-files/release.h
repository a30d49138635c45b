/*
 * A removed site's files must not count against the quota of the next site that gets its user. They
 * go to REMOVED_USER, and change back like any others when the site's section returns.
 *
 * Reading a directory's owners takes two cluster locks, and removed sites pile up over the years. So
 * each is read once in a boot, a few at a time. The link CACHE/NAME then holds its owners.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_RELEASE_H
#define SUPERVISOR_SERVICES_SHARE_FILES_RELEASE_H

#include "src/base/arena.h"
#include "src/site/site.h"

struct release {
	int root, cache; /* directories */
	gid_t group;
	/* All zero at first. */
	const struct cluster *cluster;
	struct arena arena;
	struct removed_site *pending;
};

/* Lists the removed sites. Call it as soon as the cluster file is read: a directory that appears
 * later may be a site of a newer one. -1 with errno. */
int release_begin(struct release *release, const struct cluster *cluster);
/* Does some of the work that is left. */
void release_step(struct release *release);

#endif
