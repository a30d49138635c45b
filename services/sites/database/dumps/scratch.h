/*
 * A short-lived database in which a load is tried. Its user has the same name and no other rights,
 * and its events do not run. The name ends with that of the site's database, so its sessions count
 * for the site's limits (limits.h).
 *
 * Root makes its own, and holds a lock of that name in the server, by which scratch_sweep() knows
 * those of dead processes.
 *
 * An owner has no right to make one, and borrows one from database-limits@:
 *
 *  1. A connection of the site runs SCRATCH_REQUEST.
 *  2. The service sees that, creates the database, and ends the statement. The name has the id of
 *     the connection, and the user has the site's password. To refuse, it kills the connection.
 *  3. The service drops the database when that connection has ended.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_SCRATCH_H
#define SUPERVISOR_SERVICES_DATABASE_SCRATCH_H

#include <stdint.h>

#include "services/sites/database/dumps/load_file.h"

#define SCRATCH_PREFIX	"_scratch_"
#define SCRATCH_WAIT_S	"120"
#define SCRATCH_REQUEST "DO 'scratch database', SLEEP(" SCRATCH_WAIT_S ")"

struct scratch_name {
	char text[65];
};

/*
 * Loads the files in turn into a new database, compares it with their checksums, and drops it.
 * Unless `data` is NULL, root gives up before the disk of that directory is low. Returns how many
 * have passed; if fewer, after a message.
 */
size_t scratch_try(const struct database *site, const char *data, struct load_file *const file[],
		   size_t count);

/* `site` is the name of the site's database, and `borrower` the id of the connection. */
struct scratch_name scratch_lent_name(const char *site, uint64_t borrower);
/* The `site` in the name of a scratch database, or NULL. `borrower` is 0 for one of root. */
const char *scratch_site(const char *name, uint64_t *borrower);

/* These return -1 with a message printed. */
int scratch_lend(const char *socket, const char *site, uint64_t borrower);
int scratch_drop(const char *socket, const char *name);
int scratch_sweep(const char *socket);

#endif
