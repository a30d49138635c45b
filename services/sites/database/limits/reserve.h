/*
 * Disk space that is kept for the server: the file DIRECTORY/reserve. On a full disk InnoDB aborts
 * in a rollback, and the server cannot start. OCFS2 reserves no blocks for a user, so the file is
 * shortened when the server needs room. That happens in steps, for sites' files can take each one.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_RESERVE_H
#define SUPERVISOR_SERVICES_DATABASE_RESERVE_H

#include "services/sites/database/limits/limits.h"

/* Before the server starts. Failures are logged: it may start all the same. */
void reserve_open_for_start(const char *directory);

/* While it runs: spends up to half of the reserve, or fills it again. Sets what the view says about
 * the disk. */
void reserve_keep(const char *directory, struct server_view *view);

/* Whether the disk is about to be low. */
bool reserve_is_near(const char *directory);

#endif
