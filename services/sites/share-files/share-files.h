/* The service that puts files into shares, and how it is told that there is something to do. */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_H
#define SUPERVISOR_SERVICES_SHARE_FILES_H

#include <sys/types.h>

/* Its listening socket (share-files.service). Whoever connects and says nothing has it look for
 * seeds that are due. */
#define SHARE_FILES_SOCKET "/run/share-files"

/* What a client wants: the first four bytes that it sends. */
enum { SHARE_FILES_FILL = 1, SHARE_FILES_SWEEP = 2, SHARE_FILES_MAKE = 3 };

/* A connection to it. -1 with errno: nobody is there. */
int share_files_connect(void);
/* Has it look. -1 with errno: nobody is there to do so. */
int share_files_wake(void);
/* Copies all seeds that are due on this node into the shares, directories of `directory`, itself.
 * Exit code. */
int share_files_seed(const char *directory, gid_t group);

#endif
