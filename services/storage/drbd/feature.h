/* The replicated disk of the data nodes, its fencing and its health. */
#ifndef SUPERVISOR_SERVICES_DRBD_FEATURE_H
#define SUPERVISOR_SERVICES_DRBD_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature drbd_feature;

int data_health_worker(int argc, char **argv);
int data_partition_worker(int argc, char **argv);
int disk_verify_worker(int argc, char **argv);
int drbd_worker(int argc, char **argv);
int fence_worker(int argc, char **argv);
int cmd_fence(int argc, char **argv);
int cmd_fence_peer(int argc, char **argv);
int cmd_verify(int argc, char **argv);

#endif
