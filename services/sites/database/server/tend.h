/*
 * Beside the server, as long as it runs here: gives each site its database and its user, makes the
 * nightly dumps, and tells `status` how the server is.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_TEND_H
#define SUPERVISOR_SERVICES_DATABASE_TEND_H

#include "services/sites/database/accounts/accounts.h"

/* Until it is told to stop: 0. -1 with a message printed. `data`: the directory of the shares. */
int tend(const char *socket, const char *data, struct site_accounts *accounts);

#endif
