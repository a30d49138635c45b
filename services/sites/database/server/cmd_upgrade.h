#ifndef SUPERVISOR_SERVICES_DATABASE_CMD_UPGRADE_H
#define SUPERVISOR_SERVICES_DATABASE_CMD_UPGRADE_H

#include "src/cli/options.h"

/* On the node that runs the server. Returns the exit code. */
int cmd_database_upgrade(const struct client_options *options);

#endif
