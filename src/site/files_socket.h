/* How to reach the service share-files, which changes the sites' files for those who may not. */
#ifndef SUPERVISOR_SITE_FILES_SOCKET_H
#define SUPERVISOR_SITE_FILES_SOCKET_H

/* Its listening socket (share-files.service). Whoever connects and says nothing has it look for
 * seeds that are due. */
#define SHARE_FILES_SOCKET "/run/share-files"

/* What a client wants: the first four bytes that it sends. */
enum {
	SHARE_FILES_FILL = 1,
	SHARE_FILES_SWEEP = 2,
	SHARE_FILES_MAKE = 3,
	SHARE_FILES_END_SESSIONS = 4
};

#endif
