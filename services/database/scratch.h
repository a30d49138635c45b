/*
 * A short-lived database in which a load is tried. Its user has no other rights, and its events do
 * not run. Its name is longer than any site's, so the sites' limits do not apply. Its maker holds a
 * lock of that name in the server, by which scratch_sweep() knows those of dead processes.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_SCRATCH_H
#define SUPERVISOR_SERVICES_DATABASE_SCRATCH_H

#include "services/database/load_file.h"

#define SCRATCH_PREFIX "_scratch_"

/*
 * Loads the files in turn into a new database, and drops it. Unless `data` is NULL, it gives up
 * before the disk of that directory is low. Returns how many were loaded; if fewer, after a message.
 */
size_t scratch_try(const char *socket, const char *data, struct load_file *const file[],
		   size_t count);
/* -1 with a message printed. */
int scratch_sweep(const char *socket);

#endif
