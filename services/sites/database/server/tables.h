/*
 * The service database-tables@: work on tables that can take long. It loads the time zone tables
 * when the image has another version of them, and converts the sites' tables to InnoDB: other
 * engines acknowledge a row before it is on the disks.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_TABLES_H
#define SUPERVISOR_SERVICES_DATABASE_TABLES_H

#include <time.h>

/* Whether a partitioned table was created or altered at `since` or later. True if that cannot be told. */
bool tables_have_new_partitions(const char *directory, time_t since);

/* `directory`: of the server's files. Never returns: a signal ends it. */
[[noreturn]] void tables_maintain(const char *socket, const char *directory);

#endif
