/*
 * Asks a site's php-fpm whether a worker is busy. After fastcgi_finish_request(), a page works on
 * without a connection, and nothing else shows that.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_PROBE_H
#define SUPERVISOR_SERVICES_WAKE_PROBE_H

#include <netinet/in.h>
#include <sys/types.h>

/*
 * Starts a child, which exits with 0 if no worker is busy. -1 with errno. If `cgroup` is the
 * directory of that php-fpm and not -1, the child then has those idle workers replaced.
 */
pid_t probe_start(const struct sockaddr_in *server, int cgroup);

#endif
