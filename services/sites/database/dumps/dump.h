/*
 * Dumps one database, as SQL for the `mariadb` client. By the socket it does so as the server's
 * root, to whom no limit of a site applies. A view that the server cannot open is left out, with a
 * warning: it has no rows, and could not be loaded.
 *
 * mariadb-dump is not used. It changes some values (dump_table.h), fails if a table is truncated
 * meanwhile (dump_snapshot.h), and lets no checksum be read at the moment of its rows.
 *
 * All functions return -1 with a message printed.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_H

#include "services/sites/database/client.h"

#define DUMP_FOLDER ".database" /* in a site's directory */
#define DUMP_SUFFIX ".sql.gz"

/* Writes SQL to a descriptor. Gives up after five minutes at a table's lock. */
int dump_print(const struct database *database, int fd);
/* Writes `preamble` and the dump to a file, compressed and synced. */
int dump_write(const struct database *database, const char *preamble, int fd);

/* Prints only the lines of a dump that have the checksum of a column. */
int dump_checksums(const struct database *database, FILE *to);
/* Returns the number of columns that do not match these lines of a dump, and names some. */
long dump_compare(const struct database *database, const char *checksums);

#endif
