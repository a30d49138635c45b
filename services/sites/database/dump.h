/*
 * Dumps one database. By the socket it does so as the server's root, to whom no limit of a site
 * applies. A view that the server cannot open is left out, with a warning: it has no rows, and could
 * not be loaded.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_H

#include "services/sites/database/client.h"

#define DUMP_FOLDER ".database" /* in a site's directory */
#define DUMP_SUFFIX ".sql.gz"

/* Writes SQL to a descriptor. -1 with a message printed. */
int dump_print(const struct database *database, int fd);

/* Writes `preamble` and the dump to a file, compressed and synced. Gives up when the file has not
 * grown for five minutes, as when the site holds a table lock. -1 with a message printed. */
int dump_write(const struct database *database, const char *preamble, int fd);

#endif
