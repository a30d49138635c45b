/*
 * Takes a database from its site, so that a restore can replace it. Suspending the site is not
 * enough: its events run in the server, and another site may know its password.
 *
 * These functions return -1 with a message printed.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_SEIZE_H
#define SUPERVISOR_SERVICES_DATABASE_SEIZE_H

#include "services/sites/database/client.h"

/*
 * Gives the user the password of `database`, which must be a new one, and the privileges to load,
 * except EVENT. Ends its connections and running events. Creates the database if it was dropped.
 * The site's extra users are locked out too. A lock-out after crashes (crashes.h) ends.
 */
int seize_database(const struct database *database);
/*
 * A prepared XA transaction keeps its locks without a connection, and the server does not tell whose
 * it is. If the seized database is locked, this rolls back the only one; with `all`, each of several.
 */
int seize_prepared(const struct database *database, bool all);
/*
 * DROP TABLE removes only the definition if that is damaged, and the table cannot be created again.
 * This removes such definitions, so that the next DROP TABLE removes the rest. It needs no seizure.
 */
int seize_drop_damaged_definitions(const struct database *database);
/* Leaves an empty database, also if tables are damaged. */
int seize_empty(const struct database *database);
/* Gives the user the password of `database`. database-limits@ returns EVENT (limits.h). */
int seize_end(const struct database *database);

#endif
