/* The shared filesystem of the data nodes. */
#ifndef SUPERVISOR_SERVICES_OCFS2_FEATURE_H
#define SUPERVISOR_SERVICES_OCFS2_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature ocfs2_feature;

int ocfs2_worker(int argc, char **argv);
int ocfs2_space_worker(int argc, char **argv);

#endif
