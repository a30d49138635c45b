/* The work of @share-owner and @share-owners. They differ only in when they do it. */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_SHARE_OWNER_H
#define SUPERVISOR_SERVICES_SHARE_FILES_SHARE_OWNER_H

#include "src/site/site.h"

/* Gives the site's directory in `root` to that user. False after a message. */
bool owner_give(int root, const char *site, uid_t user, gid_t group);

#endif
