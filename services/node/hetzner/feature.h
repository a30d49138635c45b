/* Assigns a Floating IP of Hetzner Cloud to the holder of a lease (docs/operate/network.md). */
#ifndef SUPERVISOR_SERVICES_HETZNER_FEATURE_H
#define SUPERVISOR_SERVICES_HETZNER_FEATURE_H

#include "src/feature/feature.h"

#define HETZNER_TOKEN_VARIABLE "HETZNER_TOKEN"
#define HETZNER_TOKEN_LENGTH   64

extern const struct feature hetzner_feature;

struct cluster_address;

bool hetzner_routes(const struct cluster *cluster, const struct cluster_address *address);

int floating_ip_worker(int argc, char **argv);

#endif
