/*
 * What the service `quota` knows of each site, for `supervisor quota` and `fill`: a file with a line for each.
 * Only who may administer the machine can ask the kernel itself.
 */
#ifndef SUPERVISOR_SERVICES_QUOTA_TABLE_H
#define SUPERVISOR_SERVICES_QUOTA_TABLE_H

#include <stdio.h>

#include "services/storage/quota/limits.h"
#include "src/config/cluster.h"

#define TABLE_FILE "/run/quota/sites"

void table_put(FILE *to, const char *site, const struct usage *usage);
/* False: there are no more. */
bool table_get(FILE *from, char site[NAME_BYTES], struct usage *usage);
/* One site's line of TABLE_FILE. False: it is not counted. */
bool table_find(const char *site, struct usage *usage);

#endif
