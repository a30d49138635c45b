/*
 * Rules for nft(8) that make a source address prove its node. WireGuard proves who sent a VXLAN
 * packet. Its frame passes only with that node's address, or a service address of its role.
 */
#ifndef SUPERVISOR_SERVICES_NETWORK_SOURCES_H
#define SUPERVISOR_SERVICES_NETWORK_SOURCES_H

#include <stdio.h>

#include "src/config/cluster.h"

void sources_print(FILE *out, const struct cluster *cluster);

#endif
