/*
 * A site's rules, as served.lua and web-rules.lua get them: words KEY=VALUE with one blank
 * between them. A value is percent-encoded, so it is the same text in lighttpd's configuration, in
 * a header and in Lua.
 *
 *   name, port, root, requests  once, `name` first
 *   post                     the largest body, in bytes
 *   client-requests          if the cluster has that limit
 *   rewrite                  if the site has any front controller
 *   closed, no-php           once for each pattern
 *   rate-limit, login-limit  as in struct web_site
 *   all-logins               the cluster's `login-limit`, if it applies to the site
 *   password                 once for each path, in the order of the site's `passwords`
 *   front-controller         once for each folder of `front-controllers`
 *   redirect                 twice for each: from, to
 *   header                   once for each line
 *   https, hsts, cache       if they are set; the last two in seconds
 */
#ifndef SUPERVISOR_SERVICES_LIGHTTPD_RULES_H
#define SUPERVISOR_SERVICES_LIGHTTPD_RULES_H

#include "src/base/arena.h"
#include "src/site/site.h"

/* NULL: out of memory. */
char *site_rules(struct arena *arena, const struct cluster *cluster,
		 const struct cluster_share *site);

#endif
