/*
 * Creates and drops the scratch databases that owners borrow (scratch.h), as limits.h decides. A
 * child process does each step: a drop can take minutes, in which all limits must still hold.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOAN_H
#define SUPERVISOR_SERVICES_DATABASE_LOAN_H

#include "services/sites/database/limits/limits.h"

/* Starts the next step, unless the last one still runs. */
void loan_advance(const char *socket, struct watched_site *site);

#endif
