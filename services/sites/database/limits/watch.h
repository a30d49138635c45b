/* The service database-limits@: holds each site to its limits (limits.h), and keeps the server's
 * reserve (reserve.h). */
#ifndef SUPERVISOR_SERVICES_DATABASE_WATCH_H
#define SUPERVISOR_SERVICES_DATABASE_WATCH_H

/* `directory`: of the server's files. Until it is told to stop: 0. -1 with a message printed. */
int watch(const char *socket, const char *directory);

#endif
