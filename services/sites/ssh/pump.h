/* What goes to and fro between an SFTP client and his server. */
#ifndef SUPERVISOR_SERVICES_SSH_PUMP_H
#define SUPERVISOR_SERVICES_SSH_PUMP_H

#include "services/sites/ssh/uploads.h"

/* Of each pair the first is read and the second written. Returns when the server has ended and all
 * that it said is said, or the client is gone; all four are closed then. */
void pump(struct uploads *uploads, const int client[2], const int server[2]);

#endif
