/* What happens to a FastCGI connection that came while its site rested. */
#ifndef SUPERVISOR_SERVICES_WAKE_RELAY_H
#define SUPERVISOR_SERVICES_WAKE_RELAY_H

#include <netinet/in.h>
#include <sys/types.h>

/* Whether a socket listens at that address. */
bool relay_has_server(const struct sockaddr_in *address);
/* A child copies both ways until the server closes. The caller keeps `client`. -1 with errno. */
pid_t relay_start(int client, const struct sockaddr_in *server);

#endif
