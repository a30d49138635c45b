/* The cluster file and the node file, as the compiler of services uses them. */
#ifndef SUPERVISOR_CLUSTERFILE_READER_H
#define SUPERVISOR_CLUSTERFILE_READER_H

#include "src/compile/load.h"

extern const struct cluster_reader cluster_reader;

#endif
