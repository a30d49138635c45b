/* Service addresses: holding one, and moving its clients to the next holder. */
#ifndef SUPERVISOR_SERVICES_ADDRESS_FEATURE_H
#define SUPERVISOR_SERVICES_ADDRESS_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature address_feature;

int address_worker(int argc, char **argv);
int visitors_worker(int argc, char **argv);

#endif
