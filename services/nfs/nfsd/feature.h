/* The NFS servers of the data nodes, one for each service address. */
#ifndef SUPERVISOR_SERVICES_NFSD_FEATURE_H
#define SUPERVISOR_SERVICES_NFSD_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature nfsd_feature;

int last_crash_worker(int argc, char **argv);
int netns_worker(int argc, char **argv);
int nfs_clients_worker(int argc, char **argv);
int nfsd_worker(int argc, char **argv);
int nfsd_watchdog_worker(int argc, char **argv);
int serve_worker(int argc, char **argv);

#endif
