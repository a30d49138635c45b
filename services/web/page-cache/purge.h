/* Purges between nodes, on PURGE_PORT: a site's name on each line, and a byte back when all are done. */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_PURGE_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_PURGE_H

#include "src/site/site.h"

bool purge_send(const struct cluster_node *node, const char *lines);
void purge_serve(int client, const struct cluster *cluster);

#endif
