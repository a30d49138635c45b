/* The service that puts files into shares, and how it is told that there is something to do. */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_H
#define SUPERVISOR_SERVICES_SHARE_FILES_H

#include <sys/types.h>

#include "src/site/files_socket.h"

/* A connection to it. -1 with errno: nobody is there. */
int share_files_connect(void);
/* Has it look. -1 with errno: nobody is there to do so. */
int share_files_wake(void);
/* Copies all seeds that are due on this node into the shares, directories of `directory`, itself.
 * Exit code. */
int share_files_seed(const char *directory, gid_t group);

#endif
