/*
 * Checks an unpacked archive before it is moved into a site: removes what may not be there, sets
 * the modes, and names what will not work as it did on the last host. No site can reach the tree.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_INSPECT_H
#define SUPERVISOR_SERVICES_SHARE_FILES_INSPECT_H

#include "src/base/tree.h"

struct inspection {
	const char *site;
	bool has_apache;
	const char *filled; /* the path that the operator has named; "": the whole site */
	/* A message for the operator. It may contain any byte of the archive. */
	void (*note)(void *owner, const char *text);
	void *owner;
	struct tree_count found; /* the result: what stays in the tree */
};

/* `fd` is the tree's top, which corresponds to the site's directory. -1 with errno. */
int inspect_tree(int fd, struct inspection *inspection);

#endif
