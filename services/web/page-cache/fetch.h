/*
 * Fetches from lighttpd what nginx does not have. nginx alone would store a response of any size, and
 * hold back a stream. So a response is collected first, and nginx gets one of these:
 *
 *   X-Page-Cache: miss        it stores the response, for as long as Cache-Control says
 *   X-Page-Cache: pass: WHY   it passes the response on
 *   status 504                it serves its stale copy
 *   status 599                it asks lighttpd itself. With Cache-Control it forgets its copy, and
 *                             goes on like that for so long: equal requests then do not queue
 *
 * The body is not decoded. nginx stores none that is incomplete.
 */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_FETCH_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_FETCH_H

#include "src/site/site.h"

/* Serves one connection of nginx, in a process of its own. */
void fetch_serve(int client, const struct cluster *cluster, struct in_addr server, uint16_t port);

#endif
