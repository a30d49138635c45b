/*
 * Asks a site's php-fpm whether a worker is busy. After fastcgi_finish_request(), a page works on
 * without a connection, and nothing else shows that.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_PROBE_H
#define SUPERVISOR_SERVICES_WAKE_PROBE_H

#include <netinet/in.h>
#include <sys/types.h>

/* Starts a child, which exits with 0 if no worker is busy. -1 with errno. */
pid_t probe_start(const struct sockaddr_in *server);

#endif
