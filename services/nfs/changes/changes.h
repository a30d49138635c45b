/*
 * What changes in the shares, told by the data nodes to the php nodes, which therefore need not ask
 * for what they know: an application looks at hundreds of files for each page.
 *
 * A data node tells of each change that was made on it, by whomever: its NFS clients, or its own
 * services. So the php nodes are connected with all data nodes, whichever of them serves. They take
 * a change for a hint only, and ask the file server what is so now. What they may have missed, while
 * they were not connected, they find out by forgetting all.
 *
 * Over TCP: paths, "SHARE" or "SHARE/PATH", each with its NUL. An empty one says that all changes
 * are told: it is the first, and comes again each second. It is as open to the network as the shares themselves.
 * A data node that has just started begins with CHANGES_SINCE_START and all paths so far. Then its return costs the php nodes no cache.
 *
 * A php node trusts its cache for half an hour, so no change may go untold. Two more records exist:
 *
 *   CHANGES_STAMP and a stamp   of the next path. A node that has the same stamp in its cache sends
 *                               no request. That is usually the node that made the change.
 *   CHANGES_USER and a uid      something of that user has changed, and no path says what.
 */
#ifndef SUPERVISOR_CHANGES_CHANGES_H
#define SUPERVISOR_CHANGES_CHANGES_H

#include <sys/un.h>

#include "src/site/site.h"

#define CHANGES_PORT	    2050
#define CHANGES_BEAT_MS	    1000
#define CHANGES_SINCE_START ".since-start"
#define CHANGES_STAMP	    ".stamp "
#define CHANGES_USER	    ".user "
#define CHANGES_STAMP_BYTES 96
/* A folder of a php node that hears changes. Each mount that relies on that has a socket in it. */
#define CHANGES_HEARD "/run/changes-heard"

/* Whether the php nodes rely on it. A change is told a tenth of a second later: who saves a page and
 * gets the next one from another node would see the old one. */
bool changes_count(const struct cluster_share *share);

/* A datagram to that socket makes the node forget the site's files: share/forget.h. */
struct sockaddr_un changes_forget_address(const char *site);
/* A file's times, size and mode as one word, from the cache of an NFS client. -1 with errno. */
int changes_stamp(int directory, const char *path, char stamp[CHANGES_STAMP_BYTES]);

/* Data nodes: `directory` has the shares. */
int changes_tell(const char *directory);
/* Php nodes: they are mounted below `directory`. */
int changes_hear(const char *directory);

#endif
