/* What the sites take of the disk, by the server's files in `directory`. The server's own figures
 * lag, and leave out what a running statement has written. */
#ifndef SUPERVISOR_SERVICES_DATABASE_USAGE_H
#define SUPERVISOR_SERVICES_DATABASE_USAGE_H

#include "services/sites/database/limits/limits.h"

/* Sets table_bytes, temporary_bytes and `partial` of the sites. A process has one view. */
void usage_measure(const char *directory, struct server_view *view);

/* The size of DIRECTORY/files/NAME; 0 if it is not there. */
uint64_t usage_of_file(const char *directory, const char *name);

/*
 * Sets each site's allowance from DIRECTORY/allowances. The first server with limits writes that
 * file: a database that is older than its limit may double before it is stopped.
 */
void usage_load_allowances(const char *directory, struct server_view *view);

#endif
