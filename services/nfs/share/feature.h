/* The NFS mounts of the sites, and their disk cache. */
#ifndef SUPERVISOR_SERVICES_SHARE_FEATURE_H
#define SUPERVISOR_SERVICES_SHARE_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature share_feature;

int cachefiles_worker(int argc, char **argv);
int share_worker(int argc, char **argv);
int share_root_worker(int argc, char **argv);
int share_forget_worker(int argc, char **argv);

#endif
