/* Most workers need one site or none, and should not pay for thousands. */
#ifndef SUPERVISOR_CLUSTERFILE_EXCERPT_H
#define SUPERVISOR_CLUSTERFILE_EXCERPT_H

#include "src/clusterfile/parse.h"

/*
 * Parses a valid cluster file without most sites. The first site and that one ("": none) stay.
 * NULL: the file is small, or this did not work. The caller then parses all of it.
 */
const struct cluster *cluster_parse_excerpt(struct arena *arena, const char *text,
					    const char *site);

#endif
