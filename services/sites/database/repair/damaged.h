/*
 * The files of damaged tables, which are kept in DIRECTORY/damaged/TIME/DATABASE.
 *
 * That folder has hard links to a table's files, so they outlive DROP TABLE. The links are also the
 * only record: a table counts as damaged while the server has one of the same files.
 *
 * `directory` is the server's directory.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DAMAGED_H
#define SUPERVISOR_SERVICES_DATABASE_DAMAGED_H

#include <time.h>

#include "services/sites/database/limits/limits.h"
#include "services/sites/database/repair/error_log.h"

/* The server keeps the file. Does nothing if the table counts as damaged already. */
void damaged_keep(const char *directory, const struct table_file *file);
/* Takes the file from the server, which must not run: 1. 0: it is missing. -1 with a message printed. */
int damaged_set_aside(const char *directory, const struct table_file *file);

/* Adds a part to the alarm for each database with damaged tables. */
void damaged_add_alarms(const char *directory, const struct server_view *view);
/* Removes what was kept before that time, unless it still counts. */
void damaged_expire(const char *directory, time_t before);

#endif
