/*
 * Asks a site's php-fpm whether a worker is busy, and goes on if none is. After
 * fastcgi_finish_request(), a page works on without a connection, and nothing else shows that.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_PROBE_H
#define SUPERVISOR_SERVICES_WAKE_PROBE_H

#include <netinet/in.h>
#include <sys/types.h>

#include "services/php/wake/plan.h"

/* The child's exit code. */
enum {
	PROBE_DONE,
	PROBE_BUSY,
	PROBE_CANNOT_SLEEP, /* it is idle, but too large, or a page has left a process behind */
};

struct probe_order {
	enum verdict verdict; /* RENEW replaces the workers, SLEEP also pages the site out */
	const char *site;
	int cgroups;
	const struct sockaddr_in *server; /* NULL: it has no workers */
};

/* Starts a child. -1 with errno. */
pid_t probe_start(const struct probe_order *order);

#endif
