/* Cluster files, for the verbs that show or edit them. Results are in the arena, or NULL after a
 * message. */
#ifndef SUPERVISOR_CLUSTERFILE_CURRENT_H
#define SUPERVISOR_CLUSTERFILE_CURRENT_H

#include "src/site/site.h"

/* The path of the file that the supervising process has loaded. */
const char *current_path(struct arena *arena, const char *run_dir);
const char *current_read(struct arena *arena, const char *path);
const struct cluster *current_parse(struct arena *arena, const char *path, const char *text);
/* All three steps. */
const struct cluster *current_cluster(struct arena *arena, const char *run_dir);

#endif
