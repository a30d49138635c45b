/* What share-owner.c does for one site. */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_SHARE_OWNER_H
#define SUPERVISOR_SERVICES_SHARE_FILES_SHARE_OWNER_H

#include "src/site/site.h"

/* Gives the site's open directory to that user. Returns an exit code. */
int owner_change(int fd, uid_t user, gid_t group);
void owner_release_removed(int root, const struct cluster *cluster, uid_t user, gid_t group);

#endif
