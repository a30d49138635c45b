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
 */
#ifndef SUPERVISOR_CHANGES_CHANGES_H
#define SUPERVISOR_CHANGES_CHANGES_H

#include <stdbool.h>

#include "src/site/site.h"

#define CHANGES_PORT	    2050
#define CHANGES_BEAT_MS	    1000
#define CHANGES_SINCE_START ".since-start"
/* Of a php node: it is there while changes are heard. */
#define CHANGES_HEARD "/run/changes-heard"

/* Whether the php nodes rely on it. A change is told a tenth of a second later: who saves a page and
 * gets the next one from another node would see the old one. */
bool changes_count(const struct cluster_share *share);

/* Data nodes: `directory` has the shares. */
int changes_tell(const char *directory);
/* Php nodes: they are mounted below `directory`. */
int changes_hear(const char *directory);

#endif
