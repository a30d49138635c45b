/*
 * Fetches from lighttpd what nginx does not have. nginx alone would store a response of any size, and
 * hold back a stream. So a response is collected first, and nginx gets one of these:
 *
 *   X-Page-Cache: miss        it stores the response, for as long as Cache-Control says
 *   X-Page-Cache: pass: WHY   it passes the response on
 *   status 504                it serves its stale copy
 *   status 599                it asks lighttpd itself. With Cache-Control it forgets its copy, and
 *                             goes on like that for so long: equal requests then do not queue
 *   status 597                the same once, because of an unknown request header
 *
 * 1. A page gets the request as the client sent it, unless the page is known to be public.
 * 2. A page that saw anything personal (a harmless cookie, utm_*, a condition) is not stored. If
 *    nothing else speaks against its response, it is known to be public from then on.
 * 3. A public page gets the request without the personal parts, and is stored. If it turns out to be
 *    public no more, the client's own request is sent after all.
 * 4. What only one client's request has caused does not keep a page out of the cache for others.
 *
 * The header Site-Fetch has a random token. After a fatal error, release.php prints it.
 */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_FETCH_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_FETCH_H

#include "src/site/site.h"

/* Serves one connection of nginx, in a process of its own. */
void fetch_serve(int client, const struct cluster *cluster, struct in_addr server, uint16_t port);

#endif
